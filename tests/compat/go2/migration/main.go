// An application for the tests of the migration. ../../migration/programs.py describes its commands and its output.
package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/naming_client"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

func number(text string) uint64 {
	value, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		panic(err)
	}
	return value
}

func look(client naming_client.INamingClient, service string) {
	for ; ; time.Sleep(200 * time.Millisecond) {
		instances, err := client.SelectInstances(vo.SelectInstancesParam{ServiceName: service, HealthyOnly: true})
		line := "list " + service
		for _, instance := range instances {
			line += fmt.Sprint(" ", instance.Port)
		}
		if err != nil {
			line = fmt.Sprint("error ", err)
		}
		fmt.Println(line)
	}
}

func main() {
	host, port, _ := net.SplitHostPort(os.Args[2])
	config := constant.NewClientConfig(constant.WithAppName(os.Args[1]), constant.WithNotLoadCacheAtStart(true),
		constant.WithCacheDir("cache"), constant.WithLogDir("log"),
		constant.WithUsername(os.Getenv("COMPAT_USER")), constant.WithPassword(os.Getenv("COMPAT_PASSWORD")))
	servers := []constant.ServerConfig{*constant.NewServerConfig(host, number(port))}
	client, err := clients.NewNamingClient(vo.NacosClientParam{ClientConfig: config, ServerConfigs: servers})
	for lines := bufio.NewScanner(os.Stdin); err == nil && lines.Scan(); {
		switch words := strings.Fields(lines.Text()); words[0] {
		case "register":
			_, err = client.RegisterInstance(vo.RegisterInstanceParam{ServiceName: words[1], Ip: "127.0.0.1", Port: number(words[2]),
				Weight: 1, Enable: true, Healthy: true, Ephemeral: true})
		case "deregister":
			_, err = client.DeregisterInstance(vo.DeregisterInstanceParam{ServiceName: words[1], Ip: "127.0.0.1", Port: number(words[2]),
				Ephemeral: true})
		case "look":
			go look(client, words[1])
		}
		if err == nil {
			fmt.Println("done")
		}
	}
	if err != nil {
		panic(err)
	}
}
