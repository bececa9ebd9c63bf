// An application for the tests of moves. ../../moves/run.py describes its commands and its output.
package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

const burstMax = 2000

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func attempt[T any](_ T, err error) {
	if err != nil {
		fmt.Println("error", err)
	}
}

func main() {
	var servers []constant.ServerConfig
	for address := range strings.SplitSeq(os.Args[1], ",") {
		host, port, _ := net.SplitHostPort(address)
		servers = append(servers, *constant.NewServerConfig(host, must(strconv.ParseUint(port, 10, 16))))
	}
	port := must(strconv.ParseUint(os.Args[2], 10, 16))
	config := constant.NewClientConfig(constant.WithNotLoadCacheAtStart(true), constant.WithCacheDir("cache"), constant.WithLogDir("log"))
	settings := vo.NacosClientParam{ClientConfig: config, ServerConfigs: servers}
	naming := must(clients.NewNamingClient(settings))
	register := func(service string) (bool, error) {
		return naming.RegisterInstance(vo.RegisterInstanceParam{ServiceName: service, Ip: "127.0.0.1", Port: port,
			Weight: 1, Enable: true, Healthy: true, Ephemeral: true})
	}
	must(register("shop"))
	changed := func(_, _, _, content string) { fmt.Println("value color", content) }
	must(0, must(clients.NewConfigClient(settings)).ListenConfig(vo.ConfigParam{DataId: "color", Group: "G", OnChange: changed}))

	service := func(number int) string { return fmt.Sprintf("burst-%d-%d", port, number) }
	var isResting atomic.Bool
	tried, ended := 0, make(chan int)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); fmt.Println("done") {
		switch lines.Text() {
		case "call":
			go func() {
				for ; ; time.Sleep(200 * time.Millisecond) {
					attempt(naming.GetAllServicesInfo(vo.GetAllServiceInfoParam{PageNo: 1, PageSize: 10}))
				}
			}()
		case "burst":
			isResting.Store(false)
			go func() {
				number := 0
				for ; !isResting.Load() && number < burstMax; number++ {
					attempt(register(service(number)))
				}
				ended <- number
			}()
		case "rest":
			isResting.Store(true)
			tried = <-ended
			fmt.Println("value tried", tried)
		case "clear":
			for number := 0; number < tried; number++ {
				must(naming.DeregisterInstance(vo.DeregisterInstanceParam{ServiceName: service(number), Ip: "127.0.0.1", Port: port,
					Ephemeral: true}))
			}
		}
	}
}
