package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/keysteward/keysteward/node/atomicfile"
)

// restoreFile is the name of the file that records that this node has missed the restore of a
// backup. Restores are numbered. When other members report restores that this node has not applied,
// the highest number is written to this file. It must survive a restart, because the members that
// reported it may be unreachable by then.
const restoreFile = "reported-restore"

// reportedRestore is the content of the restore file.
type reportedRestore struct {
	number atomic.Uint64

	mu sync.Mutex
	// stored is the value in the file. After a failed write it is lower than the value in memory.
	stored uint64
}

func (f *Folder) readRestore() error {
	path := filepath.Join(f.path, restoreFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the number of the last restore: %w", err)
	}
	f.restore.stored, err = strconv.ParseUint(strings.TrimSpace(string(b)), 10, 64)
	if err != nil {
		return fmt.Errorf("%w: %s does not contain a number", ErrDamaged, path)
	}
	f.restore.number.Store(f.restore.stored)
	return nil
}

// ForgetRestore deletes the restore file. Only a recovery may call it, because its operator
// confirms that all other members are lost.
func (f *Folder) ForgetRestore() error {
	if err := os.Remove(filepath.Join(f.path, restoreFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete the number of the last restore: %w", err)
	}
	return atomicfile.SyncFolder(f.path)
}

// ReportedRestore returns the highest number that was passed to [Folder.RecordRestore]. It never
// waits for the disk.
func (f *Folder) ReportedRestore() uint64 { return f.restore.number.Load() }

// RecordRestore stores the number of a restore, unless a higher one is stored. If the write fails,
// the number still takes effect in memory, and the next call tries again to store it. If the number
// in memory increases, RecordRestore calls raised before the write.
func (f *Folder) RecordRestore(number uint64, raised func()) error {
	r := &f.restore
	r.mu.Lock()
	defer r.mu.Unlock()
	if number <= r.stored {
		return nil
	}
	if number > r.number.Load() {
		r.number.Store(number)
		raised()
	}
	// If the folder was replaced, it may belong to a new node and must not be written to.
	err := f.held.check()
	if err == nil {
		err = atomicfile.Write(filepath.Join(f.path, restoreFile), fmt.Appendln(nil, r.number.Load()))
	}
	if err != nil {
		return fmt.Errorf("store the number of the last restore: %w", err)
	}
	r.stored = r.number.Load()
	return nil
}
