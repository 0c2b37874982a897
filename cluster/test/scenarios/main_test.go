package scenarios

import (
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/keysteward/keysteward/client/clienttest"
)

const (
	patience         = time.Minute
	pollTime         = 50 * time.Millisecond
	loopback         = "127.0.0.1"
	defaultNamespace = "default"
)

// TestMain is also the main function of child processes; their first argument selects the behavior.
func TestMain(m *testing.M) {
	flag.Parse()
	switch flag.Arg(0) {
	case "kms":
		os.Exit(kmsPlugin(flag.Arg(1), flag.Arg(2)))
	case "wait":
		fmt.Println("ready")
		_, _ = io.Copy(io.Discard, os.Stdin)
	default:
		clienttest.ClearEnvironment()
		os.Exit(m.Run())
	}
}

// nodeName returns n1 for index 0, as the launcher does.
func nodeName(i int) string { return "n" + strconv.Itoa(i+1) }

func address(port int) string { return net.JoinHostPort(loopback, strconv.Itoa(port)) }
