// Command keysteward is one member of a Keysteward cluster, and the client for
// people and init containers. Without cgo, and on Windows, it is only the client.
package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"os"
	"strings"

	"k8s.io/klog/v2"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/node/harden"
)

// version is empty after a plain `go install`. Other builds set it with the linker:
//
//	-ldflags "-X main.version=…"
var version string

//go:embed VERSION
var releaseNumber string

func main() {
	if err := harden.Process(); err != nil {
		fmt.Fprintln(os.Stderr, "keysteward: warning:", err)
	}
	// This silences client-go, which would log to standard error. The logger must be set before
	// other goroutines use it.
	klog.SetLogger(klog.Logger{})
	version := cmp.Or(version, cli.BuildVersion(strings.TrimSpace(releaseNumber)))
	root := cli.New(version)
	addServerCommands(root, version)
	os.Exit(cli.Main(root))
}
