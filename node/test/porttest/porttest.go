// Package porttest reserves loopback ports for tests.
//
// A test cannot find a free port by listening and closing the listener, because the kernel may give
// that port to another test right away. So this package keeps a socket bound to the port, and never
// listens on it. Linux then picks the port neither for port 0 nor for an outgoing connection, but a
// server that asks for it by number can still listen on it. Other systems would refuse that server,
// so there the package only finds a free port.
package porttest

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Reserve returns an address on 127.0.0.1 whose port belongs to the test until it ends. Servers can
// start, stop and restart there. While none listens, connections are refused.
func Reserve(tb testing.TB) netip.AddrPort {
	tb.Helper()
	return ReserveOn(tb, "127.0.0.1")[0]
}

// ReserveOn is like [Reserve], but reserves the same port number on each of the given IPv4
// addresses.
func ReserveOn(tb testing.TB, hosts ...string) []netip.AddrPort {
	tb.Helper()
	var reserved []netip.AddrPort
	var port uint16
	for _, host := range hosts {
		address, err := bind(tb, netip.AddrPortFrom(netip.MustParseAddr(host), port))
		if port != 0 && errors.Is(err, unix.EADDRINUSE) {
			// The port was free only on the earlier hosts, so try another one.
			return ReserveOn(tb, hosts...)
		}
		require.NoError(tb, err, "reserve a port on %s", host)
		reserved = append(reserved, address)
		port = address.Port()
	}
	return reserved
}

// bind keeps a socket bound to the address until the test ends. Port 0 selects a free port.
func bind(tb testing.TB, address netip.AddrPort) (netip.AddrPort, error) {
	tb.Helper()
	socket, err := newSocket()
	require.NoError(tb, err)
	release := func() { _ = unix.Close(socket) }
	if runtime.GOOS == "linux" {
		tb.Cleanup(release)
	} else {
		defer release()
	}
	local := &unix.SockaddrInet4{Addr: address.Addr().As4(), Port: int(address.Port())}
	if err := unix.Bind(socket, local); err != nil {
		return netip.AddrPort{}, err
	}
	// A listener may share the port if both sockets have this option. Go sets it on all listeners.
	require.NoError(tb, unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1))
	name, err := unix.Getsockname(socket)
	require.NoError(tb, err)
	bound, isIPv4 := name.(*unix.SockaddrInet4)
	require.True(tb, isIPv4)
	return netip.AddrPortFrom(address.Addr(), uint16(bound.Port)), nil //nolint:gosec // a port has 16 bits
}

// newSocket returns a TCP socket that child processes do not inherit.
func newSocket() (int, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(socket)
	}
	return socket, err
}

// NewUnstartedServer is like [httptest.NewUnstartedServer], but no other server gets the port after
// this one is closed.
func NewUnstartedServer(tb testing.TB, handler http.Handler) *httptest.Server {
	tb.Helper()
	server := httptest.NewUnstartedServer(handler)
	require.NoError(tb, server.Listener.Close())
	server.Listener = listen(tb)
	return server
}

func listen(tb testing.TB) net.Listener {
	tb.Helper()
	if n := networkOf(tb); n != nil {
		return n.listen(Reserve(tb))
	}
	listener, err := new(net.ListenConfig).Listen(tb.Context(), "tcp", Reserve(tb).String())
	require.NoError(tb, err)
	return listener
}

// NewServer is like [NewUnstartedServer], and starts the server.
func NewServer(tb testing.TB, handler http.Handler) *httptest.Server {
	tb.Helper()
	server := NewUnstartedServer(tb, handler)
	server.Start()
	return server
}
