package node

import (
	"errors"
	"fmt"
)

// ErrMissedRestore means that a restore or a recovery has replaced the state on other members, but
// not on this node. This node's state may be wrong about which pods hold keys and about what the
// keys have signed.
var ErrMissedRestore = errors.New("this node missed a restore")

func (n *Node) appliedRestore() uint64 { return n.View().Meta().GetRestore().GetNumber() }

// LastRestore returns the number of the latest restore that this node has applied or that another
// member has reported.
func (n *Node) LastRestore() uint64 { return max(n.appliedRestore(), n.folder.ReportedRestore()) }

// RecordRestore stores the number of the latest restore that another member knows of (its
// [Node.LastRestore]). If the write fails, the number still takes effect in memory, and the next
// call tries again to store it.
func (n *Node) RecordRestore(member string, number uint64) error {
	applied := n.appliedRestore()
	if number <= applied {
		return nil
	}
	return n.folder.RecordRestore(number, func() {
		n.log.Warn(
			"signing stopped until the restore is applied", "restore", number, "applied", applied, "member", member)
	})
}

// MissedRestore returns an error that wraps [ErrMissedRestore] until this node has applied the
// last restore that another member reported.
func (n *Node) MissedRestore() error {
	reported := n.folder.ReportedRestore()
	applied := n.appliedRestore()
	if reported > applied {
		return fmt.Errorf("%w: another member reports restore %d, this node has applied %d; if it does not catch up, "+
			"stop it and see \"A node missed a restore\" in the runbook",
			ErrMissedRestore, reported, applied)
	}
	return nil
}
