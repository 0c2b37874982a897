package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/keysteward/keysteward/node/atomicfile"
)

// newSuffix is appended to the name of the store's folder while the store is being created. If a
// crash left such a folder, it is deleted.
const newSuffix = ".new"

// createStore creates the store of a data folder atomically, unless it exists.
func createStore(disk vfs.FS, dataDir string, log *slog.Logger) error {
	path := filepath.Join(dataDir, Folder)
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	unfinished := path + newSuffix
	if err := os.RemoveAll(unfinished); err != nil {
		return err
	}
	if err := os.Mkdir(unfinished, 0o700); err != nil {
		return err
	}
	err := writeEmpty(disk, unfinished, log)
	// Rename the folder only after its content has been synced.
	if err == nil {
		err = os.Rename(unfinished, path)
	}
	if err != nil {
		// Remove the unfinished store to free the space, in case the disk is full.
		return errors.Join(fmt.Errorf("create %s: %w", unfinished, err), os.RemoveAll(unfinished))
	}
	return atomicfile.SyncFolder(dataDir)
}

// writeEmpty creates and syncs an empty store.
func writeEmpty(disk vfs.FS, path string, log *slog.Logger) error {
	var failed firstError
	db, err := openOn(disk, path, false, log, failed.fail)
	if err != nil {
		return err
	}
	closed := catchPanic(db.Close)
	err = errors.Join(failed.failure(), closed)
	if err != nil {
		return err
	}
	k, err := openMarker(path, mark{})
	if err != nil {
		return err
	}
	return errors.Join(k.file.Close(), atomicfile.SyncFolder(path))
}
