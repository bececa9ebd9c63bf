// The client of test_go_moves.py: `roamer PORT SERVER ...` registers an instance with this port. It ends together with its input.
package main

import (
	"io"
	"net/netip"
	"os"
	"strconv"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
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
	var servers []constant.ServerConfig
	for _, text := range os.Args[2:] {
		server := netip.MustParseAddrPort(text)
		servers = append(servers, *constant.NewServerConfig(server.Addr().String(), uint64(server.Port())))
	}
	config := constant.NewClientConfig(constant.WithNotLoadCacheAtStart(true), constant.WithCacheDir("go-cache"), constant.WithLogDir("go-log"))
	client, err := clients.NewNamingClient(vo.NacosClientParam{ClientConfig: config, ServerConfigs: servers})
	check(err)
	_, err = client.RegisterInstance(vo.RegisterInstanceParam{Ip: "127.0.0.1", Port: port, ServiceName: "crowd", Weight: 1, Enable: true,
		Healthy: true, Ephemeral: true})
	check(err)
	_, _ = io.ReadAll(os.Stdin)
}
