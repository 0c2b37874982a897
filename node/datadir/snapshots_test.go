package datadir

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/test/logtest"
)

// start opens a folder as a node does. The caller closes it.
func start(t *testing.T, path string, log *slog.Logger) *Folder {
	t.Helper()
	f, err := Open(path, "n1")
	require.NoError(t, err)
	cfg := StoreConfig{
		Logger:        log,
		RaftLogger:    hclog.NewNullLogger(),
		SnapshotsKept: 2,
		Failed:        func(err error) { t.Error(err) },
	}
	require.NoError(t, f.OpenStores(cfg))
	return f
}

// withSnapshots returns a closed data folder, and the folders of its two snapshots.
func withSnapshots(t *testing.T) (path, newest, older string) {
	t.Helper()
	path = t.TempDir()
	f := start(t, path, slog.New(slog.DiscardHandler))
	require.NoError(t, f.Stable.SetUint64([]byte(raftlog.KeyCurrentTerm), 2))
	address, transport := raft.NewInmemTransport("n1:7000")
	members := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(f.NodeID()), Address: address}}}
	for _, index := range []uint64{1, 2} {
		require.NoError(t, f.Log.StoreLog(&raft.Log{Index: index, Term: 2}))
		sink, err := f.Snapshots.Create(raft.SnapshotVersionMax, index, 2, members, 1, transport)
		require.NoError(t, err)
		_, err = fmt.Fprint(sink, "the state at index ", index)
		require.NoError(t, errors.Join(err, sink.Close()))
		older = newest
		newest = filepath.Join(path, snapshotsFolder, sink.ID())
	}
	require.NoError(t, f.Close())
	return path, newest, older
}

func verify(path string, log *slog.Logger) error {
	f, err := OpenExisting(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Verify(log), f.Close())
}

func newJournal() (*logtest.Log, *slog.Logger) {
	journal := &logtest.Log{}
	return journal, slog.New(slog.NewTextHandler(journal, nil))
}

func TestVerifyNamesOlderSnapshots(t *testing.T) {
	t.Parallel()
	path, newest, older := withSnapshots(t)
	journal, log := newJournal()
	put(t, older, stateFile, "the state at index 0")
	require.NoError(t, verify(path, log))
	require.True(t, journal.Has("level=WARN"))
	require.True(t, journal.Has("snapshot="+filepath.Base(older)+" newest="+filepath.Base(newest)))
	put(t, newest, stateFile, "the state at index 0")
	require.ErrorIs(t, verify(path, log), ErrDamaged, "none is whole")
}

// A start removes incomplete snapshots, and nothing else.
func TestIncompleteSnapshotsAreRemoved(t *testing.T) {
	t.Parallel()
	path, newest, older := withSnapshots(t)
	left := filepath.Join(path, snapshotsFolder, "9-999-1"+tmpSuffix)
	require.NoError(t, os.Mkdir(left, 0o700))
	put(t, left, stateFile, "half")
	journal, log := newJournal()
	require.NoError(t, start(t, path, log).Close())
	require.NoDirExists(t, left)
	require.DirExists(t, newest)
	require.DirExists(t, older)
	require.True(t, journal.Has(left))
}

// The library never removes a snapshot with an unreadable meta.json. A start logs it once, and
// moves it away.
func TestUnreadableOlderSnapshotIsSetAside(t *testing.T) {
	t.Parallel()
	path, newest, older := withSnapshots(t)
	require.NoError(t, os.Truncate(filepath.Join(older, metaFile), 20))
	require.NoError(t, start(t, path, slog.New(slog.DiscardHandler)).Close())
	require.NoDirExists(t, older)
	require.DirExists(t, newest)
	require.FileExists(t, filepath.Join(path, damagedPrefix+filepath.Base(older), metaFile))
	journal, log := newJournal()
	require.NoError(t, verify(path, log))
	require.False(t, journal.Has("level=WARN"), "it is not reported again")
}

func TestEveryDamageOfASnapshotIsDetected(t *testing.T) {
	t.Parallel()
	path, newest, older := withSnapshots(t)
	files := []string{
		filepath.Join(newest, metaFile), filepath.Join(newest, stateFile),
		filepath.Join(older, metaFile), filepath.Join(older, stateFile),
	}
	rapid.Check(t, func(t *rapid.T) {
		file := rapid.SampledFrom(files).Draw(t, "file")
		original, err := os.ReadFile(file)
		require.NoError(t, err)
		defer func() { require.NoError(t, os.WriteFile(file, original, 0o600)) }()
		b := append([]byte(nil), original...)
		at := rapid.IntRange(0, len(b)-1).Draw(t, "at")
		if rapid.Bool().Draw(t, "cut") {
			b = b[:at]
		} else {
			b[at] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
		}
		require.NoError(t, os.WriteFile(file, b, 0o600))
		err = verify(path, slog.New(slog.DiscardHandler))
		if err != nil || filepath.Dir(file) == newest {
			require.ErrorIs(t, err, ErrDamaged, "%s", strings.TrimPrefix(file, path))
			return
		}
		store, err := raft.NewFileSnapshotStoreWithLogger(path, 2, hclog.NewNullLogger())
		require.NoError(t, err)
		list, err := store.List()
		require.NoError(t, err)
		require.Equal(t, filepath.Base(newest), list[0].ID, "what Raft takes for the newest")
	})
}
