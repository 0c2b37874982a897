package link

import (
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// userTimeout returns a connection's TCP_USER_TIMEOUT.
func userTimeout(t *testing.T, conn net.Conn) time.Duration {
	t.Helper()
	tcp, ok := conn.(syscall.Conn)
	require.True(t, ok)
	raw, err := tcp.SyscallConn()
	require.NoError(t, err)
	var ms int
	require.NoError(t, raw.Control(func(fd uintptr) {
		ms, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
	}))
	require.NoError(t, err)
	return time.Duration(ms) * time.Millisecond
}

func TestDialEndsSoonWhenPacketsAreDropped(t *testing.T) {
	t.Parallel()
	silent, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer silent.Close()
	raw, err := silent.SyscallConn()
	require.NoError(t, err)
	// With a backlog of 0, one connection fills the queue. Linux drops the packets of further ones.
	require.NoError(t, raw.Control(func(fd uintptr) { err = unix.Listen(int(fd), 0) }))
	require.NoError(t, err)
	first, err := net.Dial("tcp", silent.Addr().String())
	require.NoError(t, err)
	defer first.Close()
	require.Eventually(t, func() bool {
		queued := 0
		_ = raw.Control(func(fd uintptr) {
			queued, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		})
		return queued == 1
	}, patience, time.Millisecond, "the first connection is not in the queue")

	k := listen(t)
	began := time.Now()
	_, err = k.Dialer(t.Context(), silent.Addr().String())
	require.Less(t, time.Since(began), 2*dialTimeout)
	var network net.Error
	require.ErrorAs(t, err, &network)
	require.True(t, network.Timeout(), "%v", err)
}
