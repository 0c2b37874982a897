package porttest

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestServersComeAndGoOnAReservedPort(t *testing.T) {
	t.Parallel()
	address := Reserve(t).String()
	for range 3 {
		_, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
		require.NoError(t, err)
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		require.NoError(t, err)
		require.NoError(t, listener.Close())
		require.NoError(t, conn.Close())
	}
}

// Linux has fewer than 30,000 ports to choose from, so it would pick many of these if they were
// free.
func TestKernelGivesNoReservedPortAway(t *testing.T) {
	t.Parallel()
	reserved := map[string]bool{}
	for range 300 {
		reserved[Reserve(t).String()] = true
	}
	require.Len(t, reserved, 300)
	for range 2000 {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		require.NoError(t, err)
		require.NoError(t, listener.Close())
		require.False(t, reserved[listener.Addr().String()], "%s is reserved", listener.Addr())
	}
}
