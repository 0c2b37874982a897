// Command keysteward is one member of a Keysteward cluster, and the client for
// people and init containers.
package main

import (
	"fmt"
	"os"

	"k8s.io/klog/v2"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/cluster/server"
	"github.com/keysteward/keysteward/node/harden"
)

// version is set by the linker: -ldflags "-X main.version=…". If it is empty, the program reports the version that Go
// recorded.
var version string

func main() {
	if err := harden.Process(); err != nil {
		fmt.Fprintln(os.Stderr, "keysteward: warning:", err)
	}
	// This silences client-go, which would log to standard error. The logger must be set before other goroutines use it.
	klog.SetLogger(klog.Logger{})
	version := cli.ProgramVersion(version)
	root := cli.New(version)
	server.AddCommands(root, version)
	os.Exit(cli.Main(root))
}
