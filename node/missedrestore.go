package node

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

// restoreFile is the name of the file that records that this node has missed the restore of a backup. Restores are numbered.
// When other members report restores that this node has not applied, the highest number is written to this file. It must
// survive a restart, because the members that reported it may be unreachable by then.
const restoreFile = "reported-restore"

// ErrMissedRestore means that a restore or a recovery has replaced the state on other members, but not on this node. This
// node's state may be wrong about which pods hold keys and about what the keys have signed.
var ErrMissedRestore = errors.New("this node missed a restore")

// reportedRestore is the content of the restore file.
type reportedRestore struct {
	number atomic.Uint64

	mu sync.Mutex
	// stored is the value in the file. After a failed write it is lower than the value in memory.
	stored uint64
}

func (f *folder) readRestore() error {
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

// forgetRestore deletes the restore file. Only [Recover] may call it, because the operator who runs a recovery confirms that
// all other members are lost.
func (f *folder) forgetRestore() error {
	if err := os.Remove(filepath.Join(f.path, restoreFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete the number of the last restore: %w", err)
	}
	return atomicfile.SyncFolder(f.path)
}

func (n *Node) appliedRestore() uint64 { return n.View().Meta().GetRestore().GetNumber() }

// LastRestore returns the number of the latest restore that this node has applied or that another member has reported.
func (n *Node) LastRestore() uint64 { return max(n.appliedRestore(), n.folder.restore.number.Load()) }

// RecordRestore stores the number of the latest restore that another member knows of (its [Node.LastRestore]). If the write
// fails, the number still takes effect in memory, and the next call tries again to store it.
func (n *Node) RecordRestore(member string, number uint64) error {
	applied := n.appliedRestore()
	r := &n.folder.restore
	r.mu.Lock()
	defer r.mu.Unlock()
	if number <= max(applied, r.stored) {
		return nil
	}
	if number > r.number.Load() {
		r.number.Store(number)
		n.log.Warn("signing stopped until restore is applied", "restore", number, "applied", applied, "member", member)
	}
	// If the folder was replaced, it may belong to a new node and must not be written to.
	err := n.folder.held.check()
	if err == nil {
		err = atomicfile.Write(filepath.Join(n.folder.path, restoreFile), fmt.Appendln(nil, r.number.Load()))
	}
	if err != nil {
		return fmt.Errorf("store the number of the last restore: %w", err)
	}
	r.stored = r.number.Load()
	return nil
}

// MissedRestore returns an error that wraps [ErrMissedRestore] until this node has applied the
// last restore that another member reported.
func (n *Node) MissedRestore() error {
	reported := n.folder.restore.number.Load()
	applied := n.appliedRestore()
	if reported > applied {
		return fmt.Errorf("%w: another member reports restore %d, this node has applied %d; if it does not catch up, "+
			"stop it and see \"A node missed a restore\" in the runbook",
			ErrMissedRestore, reported, applied)
	}
	return nil
}
