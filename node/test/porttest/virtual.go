package porttest

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/keysteward/keysteward/node/test/timetest"
)

// InVirtualTime is [timetest.Run] for a test with HTTP servers. Virtual time stands still while a
// goroutine waits for a socket. So the servers that this package creates for the inner t listen in
// memory, and clients connect with [Dialer].
func InVirtualTime(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	present := time.Now().Truncate(time.Second)
	timetest.Run(t, func(t *testing.T) {
		// Virtual time begins in 2000, before the genesis of any chain, so advance it to today.
		time.Sleep(time.Until(present))
		networks.Store(t, new(network))
		t.Cleanup(func() { networks.Delete(t) })
		test(t)
	})
}

// Dialer returns the function that connects to the servers of a test in virtual time. For other
// tests it returns nil, so that clients use real sockets.
func Dialer(tb testing.TB) func(ctx context.Context, network, address string) (net.Conn, error) {
	tb.Helper()
	if n := networkOf(tb); n != nil {
		return n.dial
	}
	return nil
}

// networks maps each test in virtual time to its *network.
var networks sync.Map

func networkOf(tb testing.TB) *network {
	tb.Helper()
	found, _ := networks.Load(tb)
	n, _ := found.(*network)
	return n
}

// bufferSize is how many bytes a connection accepts before the other side has to read.
const bufferSize = 64 << 10

type network struct {
	listeners sync.Map // netip.AddrPort to memoryListener
}

type memoryListener struct {
	*bufconn.Listener
	address netip.AddrPort
}

// Addr implements net.Listener.
func (l memoryListener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.address) }

// Accept implements net.Listener.
func (l memoryListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &memoryConn{Conn: conn}, nil
}

func (n *network) listen(address netip.AddrPort) net.Listener {
	l := memoryListener{bufconn.Listen(bufferSize), address}
	n.listeners.Store(address, l)
	return l
}

// dial fails like a socket if no server listens at the address.
func (n *network) dial(ctx context.Context, _, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	found, _ := n.listeners.Load(to)
	if l, known := found.(memoryListener); known {
		conn, err := l.DialContext(ctx)
		if err == nil || ctx.Err() != nil {
			return conn, err
		}
	}
	refused := os.NewSyscallError("connect", syscall.ECONNREFUSED)
	return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: refused}
}
