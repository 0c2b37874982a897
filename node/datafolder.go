package node

import (
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/node/datadir"
)

// Disk returns the monitor that measures the free space of the data folder.
func (n *Node) Disk() *datadir.Disk { return n.disk }

func (n *Node) spaceCheck() Check {
	ok, detail := n.disk.Condition()
	return Check{Name: "disk", OK: ok, Detail: detail}
}

// DiskHangs returns an error while this node's disk has not answered for so long that the node
// should serve no client.
func (n *Node) DiskHangs() error {
	waited, hangs := n.raft.DiskHangs()
	if !hangs {
		return nil
	}
	return fmt.Errorf("disk of %s hangs: no answer for %v (docs/runbook.md#a-disk-hangs)",
		n.cfg.DataDir, waited.Round(100*time.Millisecond))
}

// FolderLost returns an error that wraps [datadir.ErrFolderLost] if the data folder was replaced
// since the node opened it. Nothing may be written into the new folder.
func (n *Node) FolderLost() error { return n.folder.Lost() }

// lostFolderWait is how long a node that has lost its data folder tries to transfer leadership
// before it stops.
const lostFolderWait = 2 * time.Second

// stopWithoutFolder transfers leadership and stops the node.
func (n *Node) stopWithoutFolder(ctx context.Context, lost error) {
	lost = datadir.WithNextStep(lost)
	n.log.Error("data folder lost: stopping", "error", lost)
	ctx, cancel := context.WithTimeout(ctx, lostFolderWait)
	defer cancel()
	if err := n.StepDown(ctx); err != nil {
		n.log.Warn("leadership transfer failed", "error", err)
	}
	n.fail(lost)
}

// StopAsCopy stops the node, and marks its data folder so that no node starts on it again. The
// caller must have seen another process answer with this node's ID at its recorded address.
//
// The node is cut off before the mark is written, so it neither votes nor leads while that write
// hangs, or after it has failed.
func (n *Node) StopAsCopy(recorded string) {
	n.link.Isolate()
	n.fail(datadir.WithNextStep(
		fmt.Errorf("%w: another process runs as %s at %s", datadir.ErrOutdatedCopy, n.ID(), recorded)))
	if err := n.folder.MarkOutdated(); err != nil {
		n.log.Error("cannot mark data folder as a copy: start no node from it before keysteward cluster recover",
			"folder", n.cfg.DataDir, "error", err)
	}
}

// diskFailed stops the node. It logs the error immediately, because the same failure may make Raft
// panic before the node has stopped.
func (n *Node) diskFailed(err error) {
	if lost := n.folder.Lost(); lost != nil {
		err = fmt.Errorf("%w: %w", err, lost)
	}
	err = datadir.WithNextStep(err)
	if n.ctx.Err() == nil {
		n.log.Error("disk failed: stopping", "error", err, "disk", n.spaceCheck().Detail)
	}
	n.fail(err)
}
