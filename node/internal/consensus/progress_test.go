package consensus

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestRequestThatAlwaysBreaksOffIsNoProgress(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		f := &inflow{timeout: transportTimeout}
		for range 3 {
			f.noteRequest(50_000, 0)
			<-time.After(time.Second)
		}
		require.Equal(t, 3*time.Second, f.idle())

		f.noteEntry()
		<-time.After(time.Second)
		f.noteRequest(smallRequest, 0)
		require.Equal(t, time.Second, f.idle(), "a heartbeat")
		f.noteRequest(50_000, 0)
		require.Zero(t, f.idle(), "the next entry")
	})
}

func TestSnapshotMayTakeLongerThanARequest(t *testing.T) {
	t.Parallel()
	f := &inflow{timeout: transportTimeout}
	f.noteSnapshot()
	f.noteRequest(50_000, time.Hour)
	require.Less(t, f.idle(), time.Hour)
}

func TestCommitWaitUsesOnlyTheSpareBytesOfAProbe(t *testing.T) {
	t.Parallel()
	h := health{disk: diskDelay{pending: ms, steady: 2 * ms}, established: true}
	require.Equal(t, [8]byte{healthMark, establishedFlag, 0, 1, 0, 2, 0, 0}, h.encode(), "as in version 0.6.0")
	h.commitWait = 258 * ms
	require.Equal(t, [8]byte{healthMark, establishedFlag, 0, 1, 0, 2, 1, 2}, h.encode())
	require.Equal(t, h, decodeHealth(h.encode()))
}
