package datadir

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
)

// damagedPrefix is the prefix in the name of a damaged snapshot that was moved out of the snapshot folder.
const damagedPrefix = "damaged-snapshot-"

// moveDamagedSnapshots moves old snapshots with an invalid meta.json out of the snapshot folder. The Raft library ignores
// such snapshots and never deletes them, so the node would warn about them at every start. Call it after newestSnapshot,
// which ensures that a newer snapshot is intact.
func moveDamagedSnapshots(data string, log *slog.Logger) {
	folder := filepath.Join(data, snapshotsFolder)
	list, err := os.ReadDir(folder)
	if err != nil {
		return
	}
	for _, e := range list {
		if !e.IsDir() || strings.HasSuffix(e.Name(), tmpSuffix) {
			continue
		}
		from := filepath.Join(folder, e.Name())
		to := filepath.Join(data, damagedPrefix+e.Name())
		if _, inPlace, err := readSnapshotMeta(from, raft.SnapshotMeta{ID: e.Name()}); !inPlace || !errors.Is(err, ErrDamaged) {
			continue
		}
		if err := os.Rename(from, to); err != nil {
			log.Warn("cannot move damaged snapshot", "snapshot", from, "error", err)
			continue
		}
		log.Warn("damaged snapshot moved: newer one intact", "snapshot", to)
	}
}

// removeIncomplete removes snapshots that a crash interrupted, because the Raft library leaves them behind. Failures are
// only logged.
func removeIncomplete(folder string, log *slog.Logger) {
	list, err := os.ReadDir(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot remove incomplete snapshots", "folder", folder, "error", err)
	}
	for _, e := range list {
		if !strings.HasSuffix(e.Name(), tmpSuffix) {
			continue
		}
		path := filepath.Join(folder, e.Name())
		if err := os.RemoveAll(path); err != nil {
			log.Warn("cannot remove incomplete snapshot", "snapshot", path, "error", err)
			continue
		}
		log.Info("incomplete snapshot removed", "snapshot", path)
	}
}
