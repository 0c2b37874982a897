package stablestore

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/raftlog"
)

func TestLatestVoteIsKeptInEitherForm(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, Create(dir, Values{}))
	for i, together := range []bool{true, false, true, true, false} {
		term := byte(i + 1)
		want := voted(term)
		log, err := raftlog.Open(dir, slog.New(slog.DiscardHandler), func(err error) { t.Error(err) })
		require.NoError(t, err)
		s, err := Open(dir, log, func(err error) { t.Error(err) })
		require.NoError(t, err)
		if together {
			require.NoError(t, s.Set([]byte(raftlog.KeyNodeID), want[raftlog.KeyNodeID]))
			require.NoError(t, s.SetUint64([]byte(raftlog.KeyCurrentTerm), uint64(term)))
			require.NoError(t, s.SetVote(uint64(term), want[raftlog.KeyLastVoteCand]))
		} else {
			vote(t, s, term)
		}
		copied, err := log.Values()
		require.NoError(t, err)
		require.Equal(t, want, Values(copied))
		require.NoError(t, log.Close())
		require.Error(t, s.SetVote(99, []byte("late")), "the file must never be ahead of the copy")
		require.NoError(t, s.Close())
		had, err := Read(dir)
		require.NoError(t, err)
		require.Equal(t, want, had)
	}
}

// BenchmarkElection measures the two writes of a voter: the term, and the vote.
func BenchmarkElection(b *testing.B) {
	dir := b.TempDir()
	log, err := raftlog.Open(dir, slog.New(slog.DiscardHandler), func(err error) { b.Error(err) })
	require.NoError(b, err)
	require.NoError(b, Create(dir, Values{}))
	both, err := Open(dir, log, func(err error) { b.Error(err) })
	require.NoError(b, err)
	for term := uint64(1); b.Loop(); term++ {
		require.NoError(b, both.SetUint64([]byte(raftlog.KeyCurrentTerm), term))
		require.NoError(b, both.SetVote(term, []byte("10.0.0.1:7400")))
	}
	require.NoError(b, both.Close())
	require.NoError(b, log.Close())
}
