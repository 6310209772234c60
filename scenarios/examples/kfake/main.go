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
	address := "127.0.0.1:0"
	listen := func(network, _ string) (net.Listener, error) {
		listener, err := net.Listen(network, address)
		return behindProxy{listener, proxy}, err
	}
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.ListenFn(listen))
	check(err)

	// kfake numbers its brokers from 0, and Tribunal from 1.
	address = "127.0.0.1:" + os.Args[1]
	_, _, err = cluster.AddNode(1, 0)
	check(err)
	check(cluster.RemoveNode(0))
	fmt.Println("kfake is ready")
	select {}
}
