package harden

import (
	"os"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

//nolint:paralleltest // changes a limit of the process
func TestPagesBeyondTheLimitAreUsableAndReported(t *testing.T) {
	// never unlocked: the thread ends with the test, since it gives up root's exemption
	runtime.LockOSThread()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	capabilities := [2]unix.CapUserData{}
	require.NoError(t, unix.Capget(&header, &capabilities[0]))
	capabilities[0].Effective &^= 1 << unix.CAP_IPC_LOCK
	require.NoError(t, unix.Capset(&header, &capabilities[0]))
	var limit unix.Rlimit
	require.NoError(t, unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit))
	t.Cleanup(func() { require.NoError(t, unix.Setrlimit(unix.RLIMIT_MEMLOCK, &limit)) })
	page := os.Getpagesize()
	require.NoError(t, unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Cur: uint64(page), Max: limit.Max}))

	within := NewPages(1)
	bytes, _ := Unlocked()
	require.Zero(t, bytes)
	beyond := NewPages(page + 1)
	beyond[page] = 7
	<-LockFailed()
	FreePages(within)
	bytes, reason := Unlocked()
	require.Equal(t, 2*page, bytes)
	require.ErrorContains(t, reason, "LimitMEMLOCK")
	FreePages(beyond)
	bytes, _ = Unlocked()
	require.Zero(t, bytes)
}
