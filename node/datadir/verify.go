package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/keysteward/keysteward/node/raftlog"
)

// ErrDamaged says that the data on disk differs from what the node wrote. The node must not start,
// because it could vote and lead while lacking entries or votes that it has acknowledged.
var ErrDamaged = raftlog.ErrDamaged

// Verify checks all data in the folder before any of it is used, and changes nothing. A new folder
// is valid.
func (f *Folder) Verify(log *slog.Logger) error { return f.verifyWith(log, nil) }

// verifyStopped checks all data in a stopped node's folder before an inspection or a recovery.
// Unlike Verify, it accepts a damaged log entry with a warning if the newest snapshot already
// includes that entry. A running node must be stricter, because it may have to send the entry to a
// member that lags behind.
func (f *Folder) verifyStopped(log *slog.Logger) error {
	return f.verifyWith(log, func(index uint64, err error) {
		log.Warn("damaged log entry covered by snapshot", "index", index, "error", err)
	})
}

// verifyWith checks all data in the folder. The optional callback "covered" relaxes the check:
// damaged log entries that the newest snapshot already includes are passed to the callback instead
// of causing an error.
func (f *Folder) verifyWith(log *slog.Logger, covered func(index uint64, err error)) error {
	began := time.Now()
	// The format is checked first, because the files of a newer format would look damaged.
	if _, err := f.format(); err != nil {
		return err
	}
	snapshot, err := newestSnapshot(f.snapshotsPath(), log)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(filepath.Join(f.path, raftlog.Folder)); errors.Is(err, fs.ErrNotExist) {
		return f.checkMissingLog()
	}
	found, err := raftlog.Verify(f.path, raftlog.Expected{
		NodeID: f.nodeID, SnapshotIndex: snapshot.Index, SnapshotTerm: snapshot.Term, Covered: covered,
	}, log)
	empty := found.Last == 0 && found.Term == 0 && snapshot.Index == 0
	if cluster, joining := f.Cluster(); err == nil && empty && cluster != "" && !joining {
		err = fmt.Errorf("%w: the node was a cluster member, but its log is empty", ErrDamaged)
	}
	if err == nil {
		err = f.verifyStable(found)
	}
	if err != nil {
		return err
	}
	log.Info("data verified", "entries", found.Entries, "snapshot", snapshot.Index, "took", time.Since(began))
	return nil
}

// checkMissingLog is called for a folder that has no log. It returns an error if the folder shows
// that a log once existed.
func (f *Folder) checkMissingLog() error {
	if cluster, joining := f.Cluster(); cluster != "" && !joining {
		return fmt.Errorf("%w: the node was a cluster member, but its log %s is missing", ErrDamaged, raftlog.Folder)
	}
	// The snapshot folder and the format file are created after the log, so they cannot exist
	// without it.
	for _, later := range []string{snapshotsFolder, formatFile} {
		if _, err := os.Lstat(filepath.Join(f.path, later)); err == nil {
			return fmt.Errorf("%w: %s exists, but the log %s is missing", ErrDamaged, later, raftlog.Folder)
		}
	}
	return nil
}
