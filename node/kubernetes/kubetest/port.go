package kubetest

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// reservePort reserves a loopback port until the test ends, even while the API server is stopped. It binds a socket to the
// port, but never listens on that socket. Another process can then listen on the port only if it runs as the same user and
// sets SO_REUSEPORT.
func reservePort(t testing.TB) int {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = unix.Close(fd) })
	unix.CloseOnExec(fd)
	require.NoError(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1))
	require.NoError(t, unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	name, err := unix.Getsockname(fd)
	require.NoError(t, err)
	address, isIPv4 := name.(*unix.SockaddrInet4)
	require.True(t, isIPv4)
	return address.Port
}
