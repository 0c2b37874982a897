package node

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

const diskInterval = 2 * time.Second

// watchDisk periodically checks the data folder and all other reasons why the node can be unfit to
// lead.
//
// An unfit leader transfers leadership early, for two reasons. If its disk filled up, the leader
// would stop, and clients would have to wait for an election. If its certificates expired, it would
// stay connected to the members, but clients could not reach it. If no other voter is fit, the node
// continues to lead.
func (n *Node) watchDisk(ctx context.Context) {
	for unfitChecks := 0; ; {
		n.disk.Refresh()
		if err := n.folder.Poll(); err != nil {
			n.stopWithoutFolder(ctx, err)
			return
		}
		reason := n.unfitReason()
		unfitChecks++
		// Try no transfer if the node is healthy or does not lead. A leader whose disk hangs cannot
		// transfer leadership either; package consensus handles that case.
		if reason == "" || n.session.Load() == nil || n.DiskHangs() != nil {
			unfitChecks = 0
		}
		// Back off exponentially: try a transfer at the 1st, 2nd, 4th, 8th, … failed check in a
		// row. The other nodes may have the same problem, for example if all certificates expire
		// together, and then transfers do not help.
		if unfitChecks > 0 && unfitChecks&(unfitChecks-1) == 0 {
			n.transferToFit(ctx, reason, !n.disk.IsLow())
		}
		if sleep.For(ctx, n.cfg.diskInterval) != nil {
			return
		}
	}
}

// unfitReason returns a reason why another node should lead, or "" if there is none.
func (n *Node) unfitReason() string {
	if err := n.folder.LastPoll(); err != nil {
		return err.Error()
	}
	if err := n.DiskHangs(); err != nil {
		return err.Error()
	}
	if n.disk.IsLow() {
		return n.spaceCheck().Detail
	}
	if err := n.WrongNetwork(); err != nil {
		return err.Error()
	}
	if err := n.wallClock.Outvoted(); err != nil {
		return err.Error()
	}
	if n.cfg.Unfit != nil {
		return n.cfg.Unfit()
	}
	return ""
}

// transferToFit transfers leadership to a voter whose last report showed no problem. If
// ignoreSilent is true, voters that have stopped answering are candidates too, because the cause
// may be this leader's own invalid certificate.
func (n *Node) transferToFit(ctx context.Context, reason string, ignoreSilent bool) {
	n.log.Warn("transferring leadership: leader unhealthy", "reason", reason)
	err := n.transferTo(ctx, func(s raft.Server) bool {
		h, ok := n.lastReportOf(string(s.ID))
		return ok && (ignoreSilent || !h.silent) && !h.Sealed && !h.LowDisk && !h.Unfit
	})
	if err != nil {
		n.log.Warn("leadership transfer failed", "error", err)
	}
}

const sealInterval = 500 * time.Millisecond

// watchSeal keeps leadership away from this node while it is sealed (it cannot decrypt secrets) or
// unfit to lead, for example because its disk hangs. It lengthens the node's election timeout, so
// that other nodes win elections. If the node already leads and is sealed at two checks in a row,
// it transfers leadership.
//
// The heartbeat timeout stays the same. A follower votes for no other node until that timeout has
// expired, so a longer one would delay the election of a healthy node too.
func (n *Node) watchSeal(ctx context.Context) {
	for sealedChecks := 0; ; {
		reason, usable := n.cfg.Sealer.Usable(n.View())
		n.raft.SetUnfit(!usable || n.unfitReason() != "")
		sealedChecks++
		if usable || n.session.Load() == nil {
			sealedChecks = 0
		}
		// A transfer is attempted at the 2nd, 4th, 8th, … check.
		if sealedChecks > 1 && sealedChecks&(sealedChecks-1) == 0 {
			n.log.Warn("sealed: transferring leadership", "reason", reason)
			if err := n.transferToAny(ctx); err != nil {
				n.log.Warn("leadership transfer failed", "error", err)
			}
		}
		if sleep.For(ctx, sealInterval) != nil {
			return
		}
	}
}

// starved reports whether this node lacks processor time at the moment.
func (n *Node) starved() bool {
	if n.cfg.starved != nil {
		return n.cfg.starved()
	}
	return n.raft.Starved()
}

// DiskSpeedCheck fails while a disk sync takes a fifth of the heartbeat timeout or longer. The
// check must not affect readiness, because all nodes may have equally slow disks.
func (n *Node) DiskSpeedCheck() Check {
	took := n.raft.SyncTime()
	limit := n.cfg.HeartbeatTimeout / 5
	detail := fmt.Sprintf("a disk sync takes %v (expected less than %v)", took.Round(time.Millisecond), limit)
	return Check{Name: "disk-speed", OK: took < limit, Detail: detail}
}
