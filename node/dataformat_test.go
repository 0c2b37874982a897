package node

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/stablestore"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// promised returns the term and vote of a stopped node: from its store, and from the copy that
// earlier versions use.
func promised(t *testing.T, path string) (stable, copied stablestore.Values) {
	t.Helper()
	stable, err := stablestore.Read(path)
	require.NoError(t, err)
	inStore(t, path, func(s *raftlog.Store) (err error) {
		copied, err = s.Values()
		return err
	})
	return stable, copied
}

// asFormat1 converts a folder to the format of the previous version.
func asFormat1(t *testing.T, path string) {
	t.Helper()
	require.NoError(t, errors.Join(os.Remove(filepath.Join(path, formatFile)),
		os.Remove(filepath.Join(path, stablestore.File))))
}

// After a crash at any step of raising the format, the next start has the term and the vote.
func TestDataFormatIsRaisedAfterAnyCrash(t *testing.T) {
	t.Parallel()
	whole := sharedFolder(t)
	before, copied := promised(t, whole)
	require.Equal(t, copied, before)
	require.Len(t, before, len(raftlog.ValueNames))
	file, err := os.ReadFile(filepath.Join(whole, stablestore.File))
	require.NoError(t, err)
	older := t.TempDir()
	require.NoError(t, stablestore.Create(older, stablestore.Values{raftlog.KeyCurrentTerm: make([]byte, 8)}))
	behind, err := os.ReadFile(filepath.Join(older, stablestore.File))
	require.NoError(t, err)
	for name, left := range map[string]map[string][]byte{
		"before anything was written":       {},
		"while the new store was written":   {stablestore.File + atomicfile.Suffix: file[:len(file)/3]},
		"before the new store was renamed":  {stablestore.File + atomicfile.Suffix: file},
		"before the format was written":     {stablestore.File: file},
		"while the format was written":      {stablestore.File: file, formatFile + atomicfile.Suffix: nil},
		"before the format was renamed":     {stablestore.File: file, formatFile + atomicfile.Suffix: []byte("2\n")},
		"after the format was written":      {stablestore.File: file, formatFile: []byte("2\n")},
		"long ago, and a file of that time": {stablestore.File: behind},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				m := newMember(t, rafttest.NewWires(), "n1")
				m.cfg.DataDir = copyFolder(t, whole)
				asFormat1(t, m.cfg.DataDir)
				for file, content := range left {
					require.NoError(t, os.WriteFile(filepath.Join(m.cfg.DataDir, file), content, 0o600))
				}
				m.open()
				m.down()
				stable, copied := promised(t, m.cfg.DataDir)
				require.Equal(t, before, stable)
				require.Equal(t, before, copied)
				format, err := os.ReadFile(filepath.Join(m.cfg.DataDir, formatFile))
				require.NoError(t, err)
				require.Equal(t, "2\n", string(format))
			})
		})
	}
}

// A downgraded node votes with the same folder, and is upgraded again.
func TestVoteOfEarlierVersionIsKept(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newMember(t, rafttest.NewWires(), "n1")
		m.cfg.DataDir = copyFolder(t, usedFolder(t))
		const later = 70
		inStore(t, m.cfg.DataDir, func(s *raftlog.Store) error {
			return errors.Join(s.SetUint64([]byte(raftlog.KeyCurrentTerm), later),
				s.SetUint64([]byte(raftlog.KeyLastVoteTerm), later),
				s.Set([]byte(raftlog.KeyLastVoteCand), []byte("n3.test:1")))
		})
		m.open()
		m.down()
		stable, copied := promised(t, m.cfg.DataDir)
		require.Equal(t, copied, stable)
		require.Equal(t, "n3.test:1", string(stable[raftlog.KeyLastVoteCand]))
		require.EqualValues(t, later, binary.BigEndian.Uint64(stable[raftlog.KeyLastVoteTerm]))
	})
}

// Every vote is in both stores, so a downgrade is possible at any time.
func TestTermAndVoteAreInBothStores(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for range 3 {
			c.done("x")
			_ = c.leader().raft.LeadershipTransfer().Error()
		}
		c.done("y")
		for _, m := range c.members {
			m.down()
			stable, copied := promised(t, m.cfg.DataDir)
			require.Equal(t, copied, stable)
			require.Greater(t, binary.BigEndian.Uint64(stable[raftlog.KeyCurrentTerm]), uint64(2))
		}
	})
}

func TestDamageOfTermAndVoteIsRefused(t *testing.T) {
	t.Parallel()
	whole := sharedFolder(t)
	other := sharedFolder(t)
	write := func(name, content string) func(*testing.T, string) {
		return func(t *testing.T, path string) { t.Helper(); put(t, path, name, content) }
	}
	for name, damage := range map[string]struct {
		do  func(t *testing.T, path string)
		say string
	}{
		"gone": {func(t *testing.T, path string) {
			t.Helper()
			require.NoError(t, os.Remove(filepath.Join(path, stablestore.File)))
		}, stablestore.File + ", which stores the Raft term and vote, is missing"},
		"empty":   {write(stablestore.File, ""), stablestore.File + ", which stores the Raft term and vote, is empty"},
		"garbage": {write(stablestore.File, string(make([]byte, 1<<16))), stablestore.File},
		"cut": {func(t *testing.T, path string) {
			t.Helper()
			change(t, filepath.Join(path, stablestore.File), func(b []byte) []byte { return b[:os.Getpagesize()*2] })
		}, stablestore.File},
		"of another node": {func(t *testing.T, path string) {
			t.Helper()
			b, err := os.ReadFile(filepath.Join(other, stablestore.File))
			require.NoError(t, err)
			change(t, filepath.Join(path, stablestore.File), func([]byte) []byte { return b })
		}, stablestore.File + " belongs to node n1-"},
		"copy that is older": {func(t *testing.T, path string) {
			t.Helper()
			values, err := stablestore.Read(path)
			require.NoError(t, err)
			values[raftlog.KeyLastVoteTerm] = binary.BigEndian.AppendUint64(nil, 1000)
			require.NoError(t, stablestore.Create(path, values))
		}, "the log store is outdated"},
		"format that is none":  {write(formatFile, "two"), "invalid format in"},
		"format that is empty": {write(formatFile, ""), "invalid format in"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				path := copyFolder(t, whole)
				damage.do(t, path)
				before := tree(t, path)
				err := openDamaged(t, path)
				require.ErrorIs(t, err, datadir.ErrDamaged)
				require.ErrorContains(t, err, damage.say)
				require.ErrorContains(t, err, "docs/runbook.md#a-disk-is-lost")
				require.Equal(t, before, tree(t, path), "the folder was changed")
			})
		})
	}
}

func TestFolderOfNewerVersionIsRefused(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		path := copyFolder(t, usedFolder(t))
		put(t, path, formatFile, "3\n")
		before := tree(t, path)
		err := openDamaged(t, path)
		require.ErrorIs(t, err, datadir.ErrNewerFormat)
		require.NotErrorIs(t, err, datadir.ErrDamaged)
		require.ErrorContains(t, err, "format 3, this version supports up to 2")
		require.Equal(t, before, tree(t, path))
	})
}
