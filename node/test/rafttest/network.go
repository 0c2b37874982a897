package rafttest

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/link"
)

// All tests of a process share the network. They do not interfere, because each test has its own
// ports.
var (
	listeners sync.Map // The keys are addresses, and the values are of type *listener.
	portsUsed atomic.Uint32
)

// Address returns a new address on 127.0.0.1 in the network in memory.
func Address() string { return Addresses("127.0.0.1")[0] }

// Addresses returns an address on each of the hosts, all with the same new port.
func Addresses(hosts ...string) []string {
	const firstPort = 10_000
	const ports = 50_000
	port := uint16(firstPort + portsUsed.Add(1)%ports)
	addresses := make([]string, len(hosts))
	for i, host := range hosts {
		addresses[i] = netip.AddrPortFrom(netip.MustParseAddr(host), port).String()
	}
	return addresses
}

// Link opens a member's port in the network in memory. The arguments advertise and security are
// passed to [link.Serve].
func Link(tb testing.TB, address, advertise string, security *link.Security) *link.Link {
	tb.Helper()
	k, err := link.Serve(Listen(tb, address), advertise, security)
	require.NoError(tb, err)
	k.Dialer = func(ctx context.Context, to string) (net.Conn, error) { return dial(ctx, k.Addr(), to) }
	return k
}

// Listen opens a port in the network in memory.
func Listen(tb testing.TB, address string) net.Listener {
	tb.Helper()
	l := &listener{
		address: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)),
		changed: sync.NewCond(new(sync.Mutex)),
	}
	_, inUse := listeners.LoadOrStore(l.address.String(), l)
	require.False(tb, inUse, "%s is in use", address)
	tb.Cleanup(func() { _ = l.Close() })
	return l
}

// Dial connects to a port in the network in memory. As with TCP, it succeeds before the listener
// accepts the connection, and is refused if nothing listens.
func Dial(ctx context.Context, address string) (net.Conn, error) {
	return dial(ctx, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}, address)
}

func dial(ctx context.Context, from net.Addr, to string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, opError("dial", err)
	}
	found, _ := listeners.Load(to)
	if l, ok := found.(*listener); ok {
		client, server := connect(from, l.address)
		if l.enqueue(server) {
			return client, nil
		}
	}
	return nil, opError("dial", os.NewSyscallError("connect", syscall.ECONNREFUSED))
}

func opError(op string, err error) error { return &net.OpError{Op: op, Net: "tcp", Err: err} }

type listener struct {
	address net.Addr
	changed *sync.Cond
	backlog []net.Conn
	closed  bool
}

func (l *listener) enqueue(c net.Conn) (open bool) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	if l.closed {
		return false
	}
	l.backlog = append(l.backlog, c)
	l.changed.Broadcast()
	return true
}

func (l *listener) Accept() (net.Conn, error) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	for !l.closed {
		if len(l.backlog) > 0 {
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return c, nil
		}
		l.changed.Wait()
	}
	return nil, opError("accept", net.ErrClosed)
}

func (l *listener) Close() error {
	listeners.CompareAndDelete(l.address.String(), l)
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	l.closed = true
	for _, c := range l.backlog {
		_ = c.Close()
	}
	l.changed.Broadcast()
	return nil
}

func (l *listener) Addr() net.Addr { return l.address }
