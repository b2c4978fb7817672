// Command etcd is the etcd server, built from its published Go module, plus `etcd salvage`.
package main

import (
	"os"

	"etcd/salvage"
	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() {
	salvage.RunCommand(os.Args)
	etcdmain.Main(os.Args)
}
