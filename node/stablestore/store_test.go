package stablestore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/raftlog"
)

// inMemory simulates the copy in the log store.
type inMemory struct {
	Values

	err error
}

func (m *inMemory) Set(name, value []byte) error {
	if m.err == nil {
		m.Values[string(name)] = bytes.Clone(value)
	}
	return m.err
}

func (m *inMemory) Get(name []byte) ([]byte, error)  { return m.Values[string(name)], nil }
func (m *inMemory) SetUint64([]byte, uint64) error   { return errors.ErrUnsupported }
func (m *inMemory) GetUint64([]byte) (uint64, error) { return 0, errors.ErrUnsupported }

// voted returns the values of a member that voted in a term.
func voted(term byte) Values {
	number := []byte{0, 0, 0, 0, 0, 0, 0, term}
	return Values{
		raftlog.KeyCurrentTerm: number, raftlog.KeyLastVoteTerm: number,
		raftlog.KeyLastVoteCand: fmt.Appendf(nil, "10.0.0.%d:7400", term), raftlog.KeyNodeID: []byte("n1-0123abcd"),
	}
}

// vote stores the values of voted.
func vote(t require.TestingT, s *Store, term byte) {
	for _, name := range raftlog.ValueNames {
		require.NoError(t, s.Set([]byte(name), voted(term)[name]))
	}
}

func open(t require.TestingT, dir string) *Store {
	s, err := Open(dir, &inMemory{Values: Values{}}, func(err error) { require.NoError(t, err) })
	require.NoError(t, err)
	return s
}

func TestValuesAreKept(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, err := Open(dir, nil, nil)
	require.ErrorIs(t, err, raftlog.ErrDamaged, "a store that should exist is never made anew")
	require.NoError(t, Create(dir, Values{}))
	s := open(t, dir)
	_, err = s.Get([]byte(raftlog.KeyLastVoteCand))
	require.Equal(t, raftlog.ErrNotFound, err, "Raft compares the text")
	_, err = s.GetUint64([]byte(raftlog.KeyCurrentTerm))
	require.Equal(t, raftlog.ErrNotFound, err)
	require.NoError(t, s.SetUint64([]byte(raftlog.KeyCurrentTerm), 6))
	term, err := s.GetUint64([]byte(raftlog.KeyCurrentTerm))
	require.NoError(t, err)
	require.EqualValues(t, 6, term)
	vote(t, s, 7)
	require.NoError(t, s.Close())
	had, err := Read(dir)
	require.NoError(t, err)
	require.Equal(t, voted(7), had)
	require.NoError(t, Create(dir, voted(8)))
	had, err = Read(dir)
	require.NoError(t, err)
	require.True(t, had.Equal(voted(8)))
	require.False(t, had.Equal(voted(7)))
}

// Earlier versions use the copy, so every value is written there first.
func TestCopyIsWrittenFirst(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, Create(dir, voted(1)))
	full := errors.New("no space")
	copied := &inMemory{Values: Values{}, err: full}
	reported := 0
	s, err := Open(dir, copied, func(error) { reported++ })
	require.NoError(t, err)
	require.ErrorIs(t, s.Set([]byte(raftlog.KeyNodeID), []byte("x")), full)
	had, err := s.Get([]byte(raftlog.KeyNodeID))
	require.NoError(t, err)
	require.Equal(t, voted(1)[raftlog.KeyNodeID], had)
	copied.err = nil
	require.NoError(t, s.db.Close()) // further writes fail
	require.Error(t, s.Set([]byte(raftlog.KeyNodeID), []byte("y")))
	require.Equal(t, "y", string(copied.Values[raftlog.KeyNodeID]))
	require.Error(t, s.SetUint64([]byte(raftlog.KeyCurrentTerm), 9), "nothing is written after the first failure")
	require.Equal(t, 1, reported)
}

func TestStoreThatCannotBeCreatedLeavesTheOldOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, Create(dir, voted(1)))
	unfinished := filepath.Join(dir, File+atomicfile.Suffix)
	require.NoError(t, os.WriteFile(unfinished, []byte("left by a crash"), 0o600))
	require.NoError(t, Create(dir, voted(2)))
	require.NoFileExists(t, unfinished)
	require.NoError(t, os.MkdirAll(filepath.Join(unfinished, "in the way"), 0o700))
	require.Error(t, Create(dir, voted(3)))
	had, err := Read(dir)
	require.NoError(t, err)
	require.Equal(t, voted(2), had)
}

// With any damage to the file, nothing panics, the error names the file, and no wrong value is
// returned.
func TestDamageIsFound(t *testing.T) {
	t.Parallel()
	whole := t.TempDir()
	require.NoError(t, Create(whole, voted(1)))
	s := open(t, whole)
	vote(t, s, 2)
	vote(t, s, 3)
	require.NoError(t, s.Close())
	file, err := os.ReadFile(filepath.Join(whole, File))
	require.NoError(t, err)
	root := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp(root, "data") //nolint:usetesting // one for each draw
		require.NoError(t, err)
		defer func() { require.NoError(t, os.RemoveAll(dir)) }()
		b := bytes.Clone(file)
		at := rapid.IntRange(0, len(b)-1).Draw(t, "at")
		switch rapid.SampledFrom([]string{"flip", "cut", "zero", "page"}).Draw(t, "how") {
		case "flip":
			b[at] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
		case "cut":
			b = b[:at]
		case "zero":
			clear(b[at:min(at+512, len(b))])
		case "page": // replaced by another page
			page := os.Getpagesize()
			copy(b[at/page*page:], b[rapid.IntRange(0, len(b)/page-1).Draw(t, "from")*page:][:page])
		}
		path := filepath.Join(dir, File)
		require.NoError(t, os.WriteFile(path, b, 0o600))
		had, err := Read(dir)
		if err != nil {
			require.ErrorIs(t, err, raftlog.ErrDamaged)
			require.ErrorContains(t, err, path)
			return
		}
		for name, value := range had {
			require.Contains(t, []string{string(voted(1)[name]), string(voted(2)[name]), string(voted(3)[name])},
				string(value))
		}
	})
}

// After a power failure with any part of the unsynced data, all acknowledged values exist.
func TestVoteSurvivesPowerCut(t *testing.T) {
	t.Parallel()
	source := t.TempDir()
	require.NoError(t, Create(source, voted(1)))
	s := open(t, source)
	vote(t, s, 2)
	read := func() []byte {
		b, err := os.ReadFile(filepath.Join(source, File))
		require.NoError(t, err)
		return b
	}
	before := read()
	require.NoError(t, s.Set([]byte(raftlog.KeyLastVoteCand), voted(3)[raftlog.KeyLastVoteCand]))
	after := read()
	require.NoError(t, s.Close())
	before = append(before, make([]byte, len(after)-len(before))...)
	const sector = 512
	metas := 2 * os.Getpagesize() // meta pages are written after the rest is synced
	root := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp(root, "data") //nolint:usetesting // one for each draw
		require.NoError(t, err)
		defer func() { require.NoError(t, os.RemoveAll(dir)) }()
		b := bytes.Clone(before)
		from := metas
		to := len(b)
		if rapid.Bool().Draw(t, "rest synced") {
			copy(b[metas:], after[metas:])
			from = 0
			to = metas
		}
		for ; from < to; from += sector {
			if !bytes.Equal(before[from:from+sector], after[from:from+sector]) && rapid.Bool().Draw(t, "kept") {
				copy(b[from:from+sector], after[from:])
			}
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, File), b, 0o600))
		had, err := Read(dir)
		require.NoError(t, err)
		require.Contains(t,
			[]string{string(voted(2)[raftlog.KeyLastVoteCand]), string(voted(3)[raftlog.KeyLastVoteCand])},
			string(had[raftlog.KeyLastVoteCand]))
		had[raftlog.KeyLastVoteCand] = voted(2)[raftlog.KeyLastVoteCand]
		require.Equal(t, voted(2), had)
	})
}
