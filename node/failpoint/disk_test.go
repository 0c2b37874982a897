package failpoint

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLogFails(t *testing.T) {
	t.Parallel()
	for fault, want := range map[LogFault]struct {
		err     error
		written bool
	}{
		LogBroken:   {syscall.EIO, false},
		LogUnsynced: {syscall.EIO, true},
		LogFull:     {syscall.ENOSPC, false},
		"nonsense":  {errLogFault, false},
	} {
		t.Run(string(fault), func(t *testing.T) {
			t.Parallel()
			f := Folder(t.TempDir())
			written := false
			do := func() error { written = true; return nil }
			require.NoError(t, f.FailLog("n2", fault))
			require.NoError(t, f.write("n1", do), "another node's log")
			require.True(t, written)
			written = false
			require.ErrorIs(t, f.write("n2", do), want.err)
			require.Equal(t, want.written, written)
			require.NoError(t, f.HealLog("n2"))
			require.NoError(t, f.HealLog("n2"), "it is well")
			require.NoError(t, f.write("n2", do))
		})
	}
}

func TestLogStalls(t *testing.T) {
	t.Parallel()
	f := Folder(t.TempDir())
	require.NoError(t, f.StallLog("n1", 20*time.Millisecond))
	began := time.Now()
	require.NoError(t, f.write("n1", func() error { return nil }))
	require.GreaterOrEqual(t, time.Since(began), 20*time.Millisecond)

	require.NoError(t, f.StallLog("n1", time.Hour))
	var done atomic.Bool
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		_ = f.write("n1", func() error { done.Store(true); return nil })
	}()
	require.Never(t, done.Load, 30*time.Millisecond, time.Millisecond)
	require.NoError(t, f.HealLog("n1"))
	<-finished
	require.True(t, done.Load())
}

func TestRequestsAreHeld(t *testing.T) {
	t.Parallel()
	f := Folder(t.TempDir())
	f.awaitRelease("n1") // requests are not held
	require.NoError(t, f.HoldRequests("n1"))
	f.awaitRelease("n2")
	var released atomic.Bool
	finished := make(chan struct{})
	go func() { defer close(finished); f.awaitRelease("n1"); released.Store(true) }()
	require.Never(t, released.Load, 30*time.Millisecond, time.Millisecond)
	require.NoError(t, f.ReleaseRequests("n1"))
	<-finished
	require.NoError(t, f.ReleaseRequests("n1"), "it is not held")
	require.Error(t, Folder(filepath.Join(string(f), "gone")).HoldRequests("n1"))
}

func TestClockCanBeShifted(t *testing.T) {
	t.Parallel()
	f := Folder(t.TempDir())
	require.Zero(t, f.offset("n1"))
	for _, offset := range []time.Duration{-2 * time.Hour, time.Minute} {
		require.NoError(t, f.SetClock("n1", offset))
		require.Equal(t, offset, f.offset("n1"))
		require.Zero(t, f.offset("n2"))
	}
	require.NoError(t, f.SetClock("n1", 0))
	require.NoError(t, f.SetClock("n1", 0), "it is right")
	require.Zero(t, f.offset("n1"))
	require.NoError(t, os.WriteFile(f.clockFile("n1"), []byte("noon"), 0o600))
	require.Zero(t, f.offset("n1"))
	for text, want := range map[string]int{"4": 4, "0": 1, "-2": 1, "slow": 1} {
		require.NoError(t, f.writeFile(f.paceFile("n1"), text))
		require.Equal(t, want, f.clockFactor("n1"), text)
		require.Equal(t, 1, f.clockFactor("n2"))
	}
	gone := Folder(filepath.Join(string(f), "gone"))
	require.Error(t, gone.SetClock("n1", 1))
	require.Error(t, gone.FailLog("n1", LogFull))
	require.NoError(t, gone.write("n1", func() error { return nil }))
}

// The build tag selects the behavior.
func TestWriteAndNow(t *testing.T) {
	f := Folder(t.TempDir())
	t.Setenv(Variable, string(f))
	SetNode("n1")
	require.NoError(t, f.FailLog("n1", LogFull))
	require.NoError(t, f.SetClock("n1", -time.Hour))
	err := Write(func() error { return nil })
	ago := time.Since(Now())
	if Enabled {
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.InDelta(t, time.Hour, ago, float64(time.Minute))
	} else {
		require.NoError(t, err)
		require.Less(t, ago, time.Minute)
	}
	require.False(t, FrequentSnapshots())
	require.NoError(t, f.SnapshotOften())
	require.Equal(t, Enabled, FrequentSnapshots())
	require.NoError(t, f.HoldRequests("n1"))
	released := make(chan struct{})
	go func() { defer close(released); BeforeRaft() }()
	if Enabled {
		require.Never(t, func() bool { return isClosed(released) }, 30*time.Millisecond, time.Millisecond)
		require.NoError(t, f.ReleaseRequests("n1"))
	}
	<-released
	require.False(t, KeepWholeLog())
	require.NoError(t, f.KeepLog())
	require.Equal(t, Enabled, KeepWholeLog())
	require.NoError(t, f.SlowClock("n1", 3))
	require.Equal(t, Enabled, ClockFactor() == 3)
	t.Setenv(Variable, "")
	BeforeRaft()
	require.False(t, KeepWholeLog())
	require.Equal(t, 1, ClockFactor())
	require.False(t, FrequentSnapshots())
	require.NoError(t, Write(func() error { return nil }))
	require.Less(t, time.Since(Now()), time.Minute)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
