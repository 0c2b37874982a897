package watcher

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWrongVotesAreCountedForAPodWithKeystores(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 8)
	w.confirm(false)
	w.allocate("files", 8)
	w.onChain = always
	w.votesRightly = func(uint64) bool { return false }
	w.until(18)
	require.Zero(t, w.watcher.Summary().Pods[0].WrongVotes, "all others are wrong too")
	w.votesRightly = func(index uint64) bool { return index >= 8 }
	w.until(22)
	pod := w.watcher.Summary().Pods[0]
	require.Equal(t, "files", pod.Pod)
	require.EqualValues(t, 3*8, pod.WrongVotes.WrongTarget)
}
