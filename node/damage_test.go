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

	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// Kinds of damage to the files of a stopped node, and the errors at its next start.
// datadir/DESIGN.md has the same table.
func TestDamagedDataIsRefused(t *testing.T) {
	t.Parallel()
	whole := sharedFolder(t)
	other := sharedFolder(t)
	in := func(path, name string) string { return filepath.Join(path, name) }
	log := func(path string) string { return in(path, raftlog.Folder) }
	for name, damage := range map[string]struct {
		do  func(t *testing.T, path string)
		say string
	}{
		"log cut": {func(t *testing.T, path string) {
			t.Helper()
			list, err := filepath.Glob(in(log(path), "*.log"))
			require.NoError(t, err)
			for _, name := range list {
				change(t, name, func(b []byte) []byte { return b[:len(bytes.TrimRight(b, "\x00"))/2] })
			}
		}, "was written"},
		"log gone": {
			func(t *testing.T, path string) { t.Helper(); require.NoError(t, os.RemoveAll(log(path))) },
			"the node was a cluster member, but its log raft is missing",
		},
		"log gone and snapshots gone": {func(t *testing.T, path string) {
			t.Helper()
			require.NoError(t, os.RemoveAll(log(path)))
			require.NoError(t, os.RemoveAll(in(path, snapshotsFolder)))
		}, "the node was a cluster member, but its log raft is missing"},
		"log new and snapshots gone": {func(t *testing.T, path string) {
			t.Helper()
			require.NoError(t, os.RemoveAll(in(path, snapshotsFolder)))
			require.NoError(t, os.RemoveAll(log(path)))
			inStore(t, path, func(*raftlog.Store) error { return nil })
		}, "its log is empty"},
		"log new": {func(t *testing.T, path string) {
			t.Helper()
			require.NoError(t, os.RemoveAll(log(path)))
			inStore(t, path, func(*raftlog.Store) error { return nil })
		}, "votes are lost"},
		"log of another node": {func(t *testing.T, path string) {
			t.Helper()
			require.NoError(t, errors.Join(os.RemoveAll(log(path)), os.CopyFS(log(path), os.DirFS(log(other)))))
			_ = os.RemoveAll(in(path, snapshotsFolder))
			_ = os.CopyFS(in(path, snapshotsFolder), os.DirFS(in(other, snapshotsFolder)))
		}, "it belongs to node n1-"},
		"entry flipped": {
			func(t *testing.T, path string) { t.Helper(); inFiles(t, path, probe, "P"+probe[1:]) }, "damaged",
		},
		"entry gone": {func(t *testing.T, path string) {
			t.Helper()
			index := probeIndex(t, path)
			inLog(t, path, func(db *pebble.DB) error { return db.Delete(entryKey(index), nil) })
		}, "are missing"},
		"term older": {func(t *testing.T, path string) {
			t.Helper()
			inStore(t, path, func(s *raftlog.Store) error { return s.SetUint64([]byte(raftlog.KeyCurrentTerm), 1) })
		}, "votes are lost"},
		"vote in a later term": {func(t *testing.T, path string) {
			t.Helper()
			inStore(t, path, func(s *raftlog.Store) error { return s.SetUint64([]byte(raftlog.KeyLastVoteTerm), 1000) })
		}, "the stored vote is from"},
		"snapshot flipped": {func(t *testing.T, path string) {
			t.Helper()
			newest, _ := newestOf(t, path)
			change(t, in(newest, stateFile), func(b []byte) []byte { b[len(b)/2] ^= 4; return b })
		}, "state.bin does not match its checksum"},
		"older snapshot's meta.json of a higher index": { // the library would use it as the newest
			func(t *testing.T, path string) {
				t.Helper()
				_, older := newestOf(t, path)
				require.NoError(t, os.Remove(in(older, metaSumFile)))
				change(t, in(older, metaFile), func(b []byte) []byte {
					return bytes.Replace(b, []byte(`"Index":`), []byte(`"Index":9`), 1)
				})
			}, "meta.json describes",
		},
		"entry that the snapshot has in it flipped": { // lagging members may need it
			func(t *testing.T, path string) {
				t.Helper()
				inLog(t, path, func(db *pebble.DB) error {
					return db.Set(entryKey(5), []byte("garbage and no more than that"), nil)
				})
			}, "log entry 5 does not match",
		},
		"snapshot cut": {func(t *testing.T, path string) {
			t.Helper()
			newest, _ := newestOf(t, path)
			change(t, in(newest, stateFile), func(b []byte) []byte { return b[:len(b)/2] })
		}, "state.bin has"},
		"snapshot's state gone": {func(t *testing.T, path string) {
			t.Helper()
			newest, _ := newestOf(t, path)
			require.NoError(t, os.Remove(in(newest, stateFile)))
		}, "files of the newest snapshot"},
		"snapshot's meta.json gone": {func(t *testing.T, path string) {
			t.Helper()
			newest, _ := newestOf(t, path)
			require.NoError(t, os.Remove(in(newest, metaFile)))
		}, "files of the newest snapshot"},
		"meta.json cut": {func(t *testing.T, path string) {
			t.Helper()
			newest, _ := newestOf(t, path)
			change(t, in(newest, metaFile), func(b []byte) []byte { return b[:len(b)/2] })
		}, "invalid meta.json"},
		"meta.json flipped": {func(t *testing.T, path string) {
			t.Helper()
			newest, _ := newestOf(t, path)
			change(t, in(newest, metaFile), func(b []byte) []byte {
				return bytes.Replace(b, []byte(`"Suffrage":0`), []byte(`"Suffrage":1`), 1)
			})
		}, "meta.json does not match its checksum"},
		"meta.json of another index, of an older version": {func(t *testing.T, path string) {
			t.Helper()
			newest, _ := newestOf(t, path)
			require.NoError(t, os.Remove(in(newest, metaSumFile)))
			change(t, in(newest, metaFile), func(b []byte) []byte {
				return bytes.Replace(b, []byte(`"Index":`), []byte(`"Index":1`), 1)
			})
		}, "meta.json describes"},
		"snapshot's name": {func(t *testing.T, path string) {
			t.Helper()
			newest, _ := newestOf(t, path)
			require.NoError(t, os.Rename(newest, in(path, snapshotsFolder+"/snap")))
		}, "invalid name"},
		"node-id gone": {func(t *testing.T, path string) {
			t.Helper()
			require.NoError(t, os.Remove(in(path, idFile)))
		}, "but no node-id"},
		"node-id empty": {func(t *testing.T, path string) {
			t.Helper()
			change(t, in(path, idFile), func([]byte) []byte { return nil })
		}, "is empty"},
		"node-id flipped": {func(t *testing.T, path string) {
			t.Helper()
			change(t, in(path, idFile), func(b []byte) []byte {
				b[3] = "0123456789abcdef0"[strings.IndexByte("0123456789abcdef", b[3])+1]
				return b
			})
		}, "it belongs to node"},
		"cluster file garbage": {func(t *testing.T, path string) {
			t.Helper()
			change(t, in(path, clusterFile), func([]byte) []byte { return []byte("\x00\x00") })
		}, "invalid cluster ID"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				path := copyFolder(t, whole)
				damage.do(t, path)
				before := tree(t, path)
				err := openDamaged(t, path)
				require.True(t, isAny(err, datadir.ErrDamaged, datadir.ErrForeignFolder, datadir.ErrOtherName),
					"%v", err)
				require.ErrorContains(t, err, damage.say)
				require.ErrorContains(t, err, "docs/runbook.md#a-disk-is-lost")
				require.Equal(t, before, tree(t, path), "the folder was changed")
			})
		})
	}
}

// Files that crashes leave and files of older versions are no damage.
func TestFilesWithoutDamageAreAccepted(t *testing.T) {
	t.Parallel()
	whole := sharedFolder(t)
	for name, change := range map[string]func(t *testing.T, path string){
		"nothing": func(*testing.T, string) {},
		"a crash in the middle of a snapshot": func(t *testing.T, path string) {
			t.Helper()
			require.NoError(t, os.Mkdir(filepath.Join(path, snapshotsFolder, "9-999-1.tmp"), 0o700))
			put(t, path, snapshotsFolder+"/9-999-1.tmp/meta.json", "{")
		},
		"a crash in the middle of removing an old snapshot": func(t *testing.T, path string) {
			t.Helper()
			_, older := newestOf(t, path)
			require.NoError(t, os.Remove(filepath.Join(older, metaFile)))
		},
		"a crash before a snapshot had its checksum": func(t *testing.T, path string) {
			t.Helper()
			newest, _ := newestOf(t, path)
			require.NoError(t, os.Remove(filepath.Join(newest, metaSumFile)))
		},
		"an older snapshot damaged": func(t *testing.T, path string) {
			t.Helper()
			_, older := newestOf(t, path)
			flipHalfway(t, filepath.Join(older, stateFile))
		},
		"an older snapshot's meta.json cut": func(t *testing.T, path string) {
			t.Helper()
			_, older := newestOf(t, path)
			require.NoError(t, os.Truncate(filepath.Join(older, metaFile), 20))
		},
		"a gap below the snapshot": func(t *testing.T, path string) {
			t.Helper()
			inLog(t, path, func(db *pebble.DB) error { return db.Delete(entryKey(5), nil) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				path := copyFolder(t, whole)
				change(t, path)
				m := newMember(t, rafttest.NewWires(), "n1")
				m.cfg.DataDir = path
				m.up()
				eventually(t, "the log is applied", func() bool { return knows(m, probe) })
				m.down()
				require.NoError(t, verified(path))
			})
		})
	}
}

// A node stops when it reads an entry that was damaged while it ran.
func TestDamageIsSeenWhileReading(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		path := copyFolder(t, usedFolder(t))
		index := probeIndex(t, path)
		inLog(t, path, func(db *pebble.DB) error {
			value, release, err := db.Get(entryKey(index))
			require.NoError(t, err)
			changed := bytes.Clone(value)
			changed[7]++ // its term
			return errors.Join(release.Close(), db.Set(entryKey(index), changed, nil))
		})
		var failed error
		s, err := raftlog.Open(path, slog.New(slog.DiscardHandler), func(err error) { failed = err })
		require.NoError(t, err)
		t.Cleanup(func() { _ = s.Close() })
		var l raft.Log
		require.NoError(t, s.GetLog(index-1, &l))
		require.NoError(t, failed)
		require.ErrorIs(t, s.GetLog(index, &l), datadir.ErrDamaged)
		require.ErrorIs(t, failed, datadir.ErrDamaged)
		require.ErrorIs(t, s.GetLog(index+1000, &l), raft.ErrLogNotFound)
	})
}

// A file that cannot be read is not reported as damaged: another attempt or user may read it.
func TestUnreadableFilesAreNotDamaged(t *testing.T) {
	t.Parallel()
	whole := sharedFolder(t)
	newest, older := newestOf(t, whole)
	for _, file := range []string{
		filepath.Join(newest, metaFile), filepath.Join(newest, stateFile), filepath.Join(newest, metaSumFile),
		filepath.Join(older, metaFile), filepath.Join(older, stateFile), filepath.Join(whole, raftlog.Folder, "MARK"),
	} {
		name, err := filepath.Rel(whole, file)
		require.NoError(t, err)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				path := copyFolder(t, whole)
				file := filepath.Join(path, name)
				require.NoError(t, os.Remove(file))
				require.NoError(t, os.Mkdir(file, 0o700)) // not readable for root either
				err := openDamaged(t, path)
				require.NotErrorIs(t, err, datadir.ErrDamaged)
				require.ErrorContains(t, err, file)
				require.NotContains(t, err.Error(), "empty data folder")
			})
		})
	}
}

// A recovery needs only log entries that are newer than the newest snapshot.
func TestRecoverWithDamagedEntriesBelowTheSnapshot(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newMember(t, rafttest.NewWires(), "n1")
		m.cfg.DataDir = copyFolder(t, usedFolder(t))
		snapshotIndex := m.inspect().SnapshotIndex
		inLog(t, m.cfg.DataDir, func(db *pebble.DB) error {
			return errors.Join(db.Set(entryKey(5), []byte("garbage"), nil),
				db.Set(entryKey(snapshotIndex), []byte("garbage"), nil))
		})
		require.ErrorIs(t, verified(m.cfg.DataDir), datadir.ErrDamaged)
		before := m.inspect()
		require.True(t, m.journal.Has("index=5 "))
		require.NotNil(t, before.View.Member(probe))

		worse := *m
		worse.cfg.DataDir = copyFolder(t, m.cfg.DataDir)
		inLog(t, worse.cfg.DataDir, func(db *pebble.DB) error {
			return db.Set(entryKey(snapshotIndex+1), []byte("garbage"), nil)
		})
		_, err := worse.recover("")
		require.ErrorIs(t, err, datadir.ErrDamaged)
		gone := *m
		gone.cfg.DataDir = copyFolder(t, m.cfg.DataDir)
		inLog(t, gone.cfg.DataDir, func(db *pebble.DB) error { return db.Delete(entryKey(snapshotIndex+1), nil) })
		_, err = gone.recover("")
		require.ErrorIs(t, err, datadir.ErrDamaged)

		_, err = m.recover("")
		require.NoError(t, err)
		require.NoError(t, verified(m.cfg.DataDir))
		require.NotNil(t, m.inspect().View.Member(probe))
	})
}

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

// sharedFolder is like usedFolder for a test with subtests, which cannot run in virtual time
// itself.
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
