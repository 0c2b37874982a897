//go:build cgo

package timerslack

import (
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

const wantedSlack = "KEYSTEWARD_TEST_TIMER_SLACK"

// The test starts itself again, because the value must be there before Go runs.
func TestOnlyTheUsualSlackIsRaised(t *testing.T) {
	t.Parallel()
	if wanted := os.Getenv(wantedSlack); wanted != "" {
		slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
		require.NoError(t, err)
		require.Equal(t, wanted, strconv.Itoa(slack))
		return
	}
	runtime.LockOSThread() // The child inherits from this thread, which ends with the test.
	for inherited, wanted := range map[time.Duration]time.Duration{
		50 * time.Microsecond: time.Millisecond,
		10 * time.Microsecond: 10 * time.Microsecond,
	} {
		require.NoError(t, unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(inherited), 0, 0, 0))
		child := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), wantedSlack+"="+strconv.FormatInt(wanted.Nanoseconds(), 10))
		out, err := child.CombinedOutput()
		require.NoError(t, err, string(out))
	}
}
