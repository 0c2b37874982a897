package node

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/internal/datadir"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// These names are part of the format of a data folder.
const (
	idFile          = "node-id"
	clusterFile     = "cluster"
	formatFile      = "format"
	snapshotsFolder = "snapshots"
	metaFile        = "meta.json"
	metaSumFile     = "meta.sha256"
	stateFile       = "state.bin"
)

func put(t *testing.T, folder, name, content string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600))
}

// probe is the content of a log entry that is newer than the newest snapshot of usedFolder.
const probe = "probe-of-a-damaged-entry"

// usedFolder returns the data folder of a stopped member with snapshots.
func usedFolder(t *testing.T, options ...func(*member)) (path string) {
	t.Helper()
	c := newCluster(t, 1, options...)
	m := c.members[0]
	for i := range 30 {
		c.done("early-" + strconv.Itoa(i))
	}
	for i := range 2 {
		require.NoError(t, m.raft.Snapshot().Error())
		c.done("between-" + strconv.Itoa(i))
	}
	c.done(probe)
	for i := range 30 {
		c.done("late-" + strconv.Itoa(i))
	}
	require.NoError(t, m.RecordJoining("c0de"))
	require.NoError(t, m.RecordJoined())
	m.down()
	return m.cfg.DataDir
}

// sharedFolder is like usedFolder for a test with subtests, which cannot run in virtual time itself.
func sharedFolder(t *testing.T) string {
	t.Helper()
	path := t.TempDir()
	rafttest.Run(t, func(t *testing.T) {
		usedFolder(t, func(m *member) { m.cfg.DataDir = path })
	})
	return path
}

// copyFolder returns a copy that tests can damage.
func copyFolder(t *testing.T, path string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.CopyFS(to, os.DirFS(path)))
	require.NoError(t, filepath.WalkDir(to, func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			err = os.Chmod(name, 0o700) //nolint:gosec // a folder
		}
		return err
	}))
	return to
}

// openDamaged opens a node on the folder and returns why it refused.
func openDamaged(t *testing.T, path string) error {
	t.Helper()
	m := newMember(t, rafttest.NewWires(), "n1")
	m.cfg.DataDir = path
	n, err := Open(m.cfg, m.listen())
	if err == nil {
		m.Node = n
	}
	return err
}

// change rewrites a file.
func change(t *testing.T, path string, how func([]byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, how(b), 0o600))
}

// inLog changes the log's database directly.
func inLog(t *testing.T, path string, do func(db *pebble.DB) error) {
	t.Helper()
	db, err := pebble.Open(filepath.Join(path, raftlog.Folder),
		&pebble.Options{FormatMajorVersion: pebble.FormatWALSyncChunks, Logger: silent{}})
	require.NoError(t, err)
	require.NoError(t, do(db))
	require.NoError(t, db.Close())
}

type silent struct{}

func (silent) Infof(string, ...any)      {}
func (silent) Errorf(string, ...any)     {}
func (silent) Fatalf(f string, a ...any) { panic(fmt.Sprintf(f, a...)) }

// entryKey returns the database key of a log entry.
func entryKey(index uint64) []byte { return binary.BigEndian.AppendUint64([]byte{'e'}, index) }

// inFiles replaces bytes in all files of the log.
func inFiles(t *testing.T, path, old, changed string) {
	t.Helper()
	found := false
	for name, b := range tree(t, filepath.Join(path, raftlog.Folder)) {
		if strings.Contains(b, old) {
			found = true
			require.NoError(t, os.WriteFile(name, []byte(strings.ReplaceAll(b, old, changed)), 0o600))
		}
	}
	require.True(t, found, old)
}

// inStore changes the log through its store.
func inStore(t *testing.T, path string, do func(s *raftlog.Store) error) {
	t.Helper()
	s, err := raftlog.Open(path, slog.New(slog.DiscardHandler), func(err error) { t.Error(err) })
	require.NoError(t, err)
	require.NoError(t, do(s))
	require.NoError(t, s.Close())
}

// probeIndex returns the index of the log entry with the probe.
func probeIndex(t *testing.T, path string) (index uint64) {
	t.Helper()
	require.NoError(t, raftlog.Read(path, slog.New(slog.DiscardHandler), func(l *raft.Log) error {
		if bytes.Contains(l.Data, []byte(probe)) {
			index = l.Index
		}
		return nil
	}))
	require.NotZero(t, index)
	return index
}

// newestOf returns the folders of the newest snapshot and of the previous one.
func newestOf(t *testing.T, path string) (newest, older string) {
	t.Helper()
	list, err := filepath.Glob(filepath.Join(path, snapshotsFolder, "*"))
	require.NoError(t, err)
	require.Len(t, list, 2)
	return list[1], list[0]
}

// flipHalfway flips a bit in the middle of a file.
func flipHalfway(t *testing.T, path string) {
	t.Helper()
	change(t, path, func(b []byte) []byte { b[len(b)/2] ^= 4; return b })
}

func verified(path string) error {
	f, err := datadir.Open(path, "n1")
	if err != nil {
		return err
	}
	return errors.Join(f.Verify(slog.New(slog.DiscardHandler)), f.Close())
}

// tree returns the content of all files in a folder.
func tree(t *testing.T, path string) map[string]string {
	t.Helper()
	all := map[string]string{}
	require.NoError(t, filepath.WalkDir(path, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			var b []byte
			b, err = os.ReadFile(name) //nolint:gosec // the test's own folder
			all[name] = string(b)
		}
		return err
	}))
	return all
}

// knows reports whether a member has applied the command of write.
func knows(m *member, id string) bool {
	for x := range m.View().Members() {
		if x.GetNodeId() == id {
			return true
		}
	}
	return false
}
