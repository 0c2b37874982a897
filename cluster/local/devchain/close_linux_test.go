package devchain_test

import (
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/local/devchain"
)

// TestCloseLeavesNothing is not parallel: it counts the goroutines of the process.
func TestCloseLeavesNothing(t *testing.T) { //nolint:paralleltest // other chains would be counted
	chain := start(t, devchain.Config{Dir: t.TempDir(), Funded: common.Address{1}})
	at := strings.TrimPrefix(chain.RPC(), "http://")
	d := newDepositor(t, chain.RPC(), newKey(t))
	d.head()
	require.Equal(t, 1, listeners(t), "RPC is the only port")
	d.client.Close()
	require.NoError(t, chain.Close())
	select {
	case <-chain.Done():
	default:
		t.Fatal("Done is open after Close")
	}
	require.Zero(t, listeners(t))
	_, err := new(net.Dialer).DialContext(t.Context(), "tcp", at)
	require.Error(t, err)
	require.Eventually(t, func() bool { return leftover() == "" }, patience, 10*time.Millisecond,
		"these goroutines stay: %s", leftover())
}

// leftover returns the stacks of goroutines of go-ethereum, pebble and this package, except for
// go-ethereum's workers that recover senders, which belong to the process.
func leftover() string {
	buffer := make([]byte, 1<<20)
	var stacks []string
	for _, stack := range strings.Split(string(buffer[:runtime.Stack(buffer, true)]), "\n\n") {
		ours := strings.Contains(stack, "go-ethereum") || strings.Contains(stack, "pebble") ||
			strings.Contains(stack, "devchain.(") || strings.Contains(stack, "leveldb")
		if ours && !strings.Contains(stack, "leftover") && !strings.Contains(stack, "txSenderCacher") {
			stacks = append(stacks, stack)
		}
	}
	return strings.Join(stacks, "\n\n")
}

// listeners counts the listening TCP and UDP sockets of this process.
func listeners(t *testing.T) int {
	t.Helper()
	own := map[string]bool{}
	files, err := filepath.Glob("/proc/self/fd/*")
	require.NoError(t, err)
	for _, file := range files {
		if target, err := os.Readlink(file); err == nil && strings.HasPrefix(target, "socket:[") {
			own[strings.Trim(target, "socket:[]")] = true
		}
	}
	count := 0
	for table, state := range map[string]string{"tcp": "0A", "tcp6": "0A", "udp": "07", "udp6": "07"} {
		raw, err := os.ReadFile("/proc/self/net/" + table)
		require.NoError(t, err)
		for _, line := range strings.Split(string(raw), "\n") {
			if fields := strings.Fields(line); len(fields) > 9 && fields[3] == state && own[fields[9]] {
				count++
			}
		}
	}
	return count
}
