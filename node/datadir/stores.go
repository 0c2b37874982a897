package datadir

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/stablestore"
)

// StoreConfig holds the settings of a folder's stores.
type StoreConfig struct {
	Logger        *slog.Logger
	RaftLogger    hclog.Logger
	SnapshotsKept int
	// Failed is called when the log, the term or the vote cannot be written, or turns out to be
	// damaged.
	Failed func(error)
}

// OpenStores verifies all data, removes what a crash has left behind, upgrades the format, and
// opens the stores for a node that starts. It refuses an outdated copy. The folder must be closed
// even after an error.
func (f *Folder) OpenStores(cfg StoreConfig) (err error) {
	if err := f.refuseOutdated(); err != nil {
		return err
	}
	if err := f.Verify(cfg.Logger); err != nil {
		return err
	}
	removeIncomplete(f.snapshotsPath(), cfg.Logger)
	moveDamagedSnapshots(f.path, cfg.Logger)
	f.Log, err = raftlog.Open(f.path, cfg.Logger, cfg.Failed)
	if err != nil {
		return err
	}
	if err := f.Log.SetOwner(f.nodeID); err != nil {
		return err
	}
	f.Stable, err = f.openStable(f.Log, cfg.Logger, cfg.Failed)
	if err != nil {
		return err
	}
	// Create the folder here, because Raft would make it readable by other users.
	if err := os.MkdirAll(f.snapshotsPath(), 0o700); err != nil {
		return fmt.Errorf("open snapshots: %w", err)
	}
	if err := f.openSnapshots(cfg); err != nil {
		return err
	}
	if err := atomicfile.SyncFolder(f.path); err != nil {
		return fmt.Errorf("data folder: %w", err)
	}
	return f.held.add(append(raftlog.HeldFiles(f.path), filepath.Join(f.path, stablestore.File), f.snapshotsPath())...)
}

// OpenStoresReadOnly verifies the data of a stopped node, and opens its log and its snapshots.
func (f *Folder) OpenStoresReadOnly(cfg StoreConfig) (err error) {
	if err := f.verifyStopped(cfg.Logger); err != nil {
		return WithNextStep(err)
	}
	if _, err := os.Stat(filepath.Join(f.path, raftlog.Folder)); err != nil {
		return fmt.Errorf("%s: %w: %w", f.path, ErrNoData, err)
	}
	f.Log, err = raftlog.OpenReadOnly(f.path, cfg.Logger, cfg.Failed)
	if err != nil {
		return err
	}
	return f.openSnapshots(cfg)
}

// MakeWritable opens the log and the stable store for writing, as a recovery needs. Call it after
// [Folder.OpenStoresReadOnly].
func (f *Folder) MakeWritable(cfg StoreConfig) error {
	err := f.Log.Close()
	f.Log = nil
	if err == nil {
		f.Log, err = raftlog.Open(f.path, cfg.Logger, cfg.Failed)
	}
	if err == nil {
		f.Stable, err = f.openStable(f.Log, cfg.Logger, cfg.Failed)
	}
	return err
}

func (f *Folder) openSnapshots(cfg StoreConfig) error {
	files, err := raft.NewFileSnapshotStoreWithLogger(f.path, cfg.SnapshotsKept, cfg.RaftLogger)
	if err != nil {
		return fmt.Errorf("open snapshots: %w", err)
	}
	f.Snapshots = snapshotStore{SnapshotStore: files, folder: f.snapshotsPath(), held: f.held}
	return nil
}

func (f *Folder) snapshotsPath() string { return filepath.Join(f.path, snapshotsFolder) }
