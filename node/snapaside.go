package node

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
)

// damagedPrefix begins the names of damaged snapshots that were moved into the data folder.
const damagedPrefix = "damaged-snapshot-"

// moveDamagedSnapshots moves old snapshots with an invalid meta.json out of the snapshot
// folder. The library ignores those and never deletes them, so every start would warn
// again. Call it after newestSnapshot, which ensures that a newer snapshot is intact.
func moveDamagedSnapshots(data string, log *slog.Logger) {
	folder := filepath.Join(data, snapshotsFolder)
	list, err := os.ReadDir(folder)
	if err != nil {
		return // no snapshots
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
