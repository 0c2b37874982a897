package stablestore

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/raftlog"
)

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
