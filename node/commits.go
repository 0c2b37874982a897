package node

import (
	"fmt"
	"time"
)

// CommitsCheck names the readiness check that fails while this node sees no write committed.
const CommitsCheck = "commits"

// commitTimeouts is how long writes may wait before a node is not ready, in heartbeat timeouts. That is time enough to replace a
// leader that commits nothing.
const commitTimeouts = 10

// WritesCommit returns the check [CommitsCheck]. It fails if writes stall, for any cause. The leader says how long its entries have
// waited. Every leader also writes a tick in each TickInterval, so a node that applies nothing for longer fails without being told.
func (n *Node) WritesCommit() Check {
	limit := commitTimeouts * n.cfg.HeartbeatTimeout
	if waited := n.raft.CommitWait(); waited >= limit {
		return Check{Name: CommitsCheck, Detail: fmt.Sprintf("the leader has committed no entry for %v", waited.Round(time.Second))}
	}
	if idle := time.Since(*n.replica.advancedAt.Load()); idle >= n.cfg.TickInterval+limit {
		return Check{Name: CommitsCheck, Detail: fmt.Sprintf("this node has applied no entry for %v", idle.Round(time.Second))}
	}
	return Check{Name: CommitsCheck, OK: true, Detail: "no write is overdue"}
}
