package raftlog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// A large import is followed by a quiet time, which gives Pebble no reason to compact, and
// overwrites no write-ahead log.
func TestDeletedEntriesLeaveTheDisk(t *testing.T) {
	t.Parallel()
	const (
		imported = 20_000
		perRound = 10
		rounds   = 8
	)
	dir := t.TempDir()
	s := open(t, dir)
	require.NoError(t, s.SetUint64([]byte(KeyCurrentTerm), 2))
	for last := uint64(0); last < imported; last += 500 {
		require.NoError(t, s.StoreLogs(entries(last+1, last+500, 1)))
	}
	last := uint64(imported)
	for range rounds {
		require.NoError(t, s.StoreLogs(entries(last+1, last+perRound, 2)))
		require.NoError(t, s.DeleteRange(s.first.Load(), last))
		<-s.purge.done
		last += perRound
	}
	require.NoError(t, s.Close())

	require.Empty(t, with(t, dir, "-1 entry-"))
	require.NotEmpty(t, with(t, dir, fmt.Sprintf("entry-%d-2", last)))
	found, err := Verify(dir, Expected{SnapshotIndex: last - perRound}, quiet)
	require.NoError(t, err)
	require.Equal(t, perRound, found.Entries)
}

// A member deletes its whole log when it has installed a snapshot.
func TestEmptiedLogLeavesTheDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, dir)
	require.NoError(t, s.SetUint64([]byte(KeyCurrentTerm), 2))
	require.NoError(t, s.StoreLogs(entries(1, 500, 1)))

	require.NoError(t, s.DeleteRange(1, 1000))

	require.NotNil(t, s.purge, "the entries stay in the files")
	<-s.purge.done
	require.NoError(t, s.DeleteRange(0, 400), "Raft compacts by the last index that it remembers")
	<-s.purge.done
	require.NoError(t, s.StoreLogs(entries(1001, 1010, 2)))
	require.NoError(t, s.Close())
	found, err := Verify(dir, Expected{SnapshotIndex: 1000}, quiet)
	require.NoError(t, err)
	require.Equal(t, 10, found.Entries)
}
