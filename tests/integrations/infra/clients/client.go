// The client of test_one_port.py: `client PORT AUTHORITY`. Without an authority it uses no TLS. It ends together with its input.
package main

import (
	"fmt"
	"io"
	"os"
	"strconv"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	port, err := strconv.ParseUint(os.Args[1], 10, 16)
	check(err)
	config := constant.NewClientConfig(constant.WithNotLoadCacheAtStart(true), constant.WithCacheDir("go-cache"), constant.WithLogDir("go-log"))
	if os.Args[2] != "" {
		constant.WithTLS(*constant.NewTLSConfig(constant.WithCA(os.Args[2], "")))(config)
	}
	server := constant.NewServerConfig("127.0.0.1", port, constant.WithGrpcPort(port))
	client, err := clients.NewNamingClient(vo.NacosClientParam{ClientConfig: config, ServerConfigs: []constant.ServerConfig{*server}})
	check(err)
	check(client.Subscribe(&vo.SubscribeParam{ServiceName: "shared", SubscribeCallback: func(instances []model.Instance, _ error) {
		var ports []uint64
		for _, instance := range instances {
			ports = append(ports, instance.Port)
		}
		fmt.Println("ports", ports)
	}}))
	_, err = client.RegisterInstance(vo.RegisterInstanceParam{Ip: "127.0.0.1", Port: 2, ServiceName: "shared", Weight: 1, Enable: true,
		Healthy: true, Ephemeral: true})
	check(err)
	_, _ = io.ReadAll(os.Stdin)
}
