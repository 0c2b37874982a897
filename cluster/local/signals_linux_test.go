package local

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestTerminalHangupIsDetected(t *testing.T) {
	t.Parallel()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	fd := int(master.Fd())
	require.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	require.NoError(t, err)
	terminal, err := os.OpenFile(filepath.Join("/dev/pts", strconv.FormatUint(uint64(number), 10)),
		os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	defer terminal.Close()
	file, err := os.Open(os.DevNull)
	require.NoError(t, err)
	defer file.Close()

	watched := []int{int(terminal.Fd())}
	require.False(t, hungUp(watched))
	require.False(t, hungUp(nil), "without a terminal SIGHUP is a request")
	require.NoError(t, master.Close())
	require.True(t, hungUp(watched))
}
