package failpoint

import "path/filepath"

func (f Folder) snapshotOftenFile() string { return filepath.Join(string(f), "snapshots.often") }

func (f Folder) keepLogFile() string { return filepath.Join(string(f), "log.whole") }

// SnapshotOften makes nodes create a snapshot every few seconds and keep only a short log, so that
// tests reach states that normally take days. It affects only nodes that start after the call.
func (f Folder) SnapshotOften() error { return f.writeFile(f.snapshotOftenFile(), "") }

// KeepLog makes nodes keep their whole log, so that a test can audit it. It affects only nodes that
// start after the call.
func (f Folder) KeepLog() error { return f.writeFile(f.keepLogFile(), "") }
