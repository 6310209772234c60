// Starts franz-go's fake cluster for adapter.toml: kfake PORT ADVERTISED_PORT
package main

import (
	"fmt"
	"log"
	"net"
	"os"

	"github.com/twmb/franz-go/pkg/kfake"
)

// kfake advertises the address of its listener, which must be the proxy's.
type behindProxy struct {
	net.Listener
	proxy net.Addr
}

func (listener behindProxy) Addr() net.Addr { return listener.proxy }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	proxy, err := net.ResolveTCPAddr("tcp", "127.0.0.1:"+os.Args[2])
	check(err)
	// kfake numbers its brokers from 0, and Tribunal from 1. So it starts two, and loses the first.
	ports := []string{"0", os.Args[1]}
	listen := func(network, _ string) (net.Listener, error) {
		listener, err := net.Listen(network, "127.0.0.1:"+ports[0])
		ports = ports[1:]
		return behindProxy{listener, proxy}, err
	}
	cluster, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.ListenFn(listen))
	check(err)
	check(cluster.RemoveNode(0))
	fmt.Println("kfake is ready")
	select {}
}
