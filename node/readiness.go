package node

import (
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/node/datadir"
)

// Checks returns the node's readiness checks. The node is ready if all of them pass. They are not
// liveness checks: for example, a node without a leader is alive but not ready.
func (n *Node) Checks() []Check {
	s := n.Status()
	reason, usable := n.cfg.Sealer.Usable(n.View())
	checks := []Check{
		{Name: "serving", OK: !n.leaving.Load(), Detail: pick(!n.leaving.Load(), "accepting work", "shutting down")},
		memberCheck(s),
		{Name: "leader", OK: s.LeaderAPI != "", Detail: n.leaderDetail(s)},
		n.caughtUpCheck(s, n.raft.FirstCommitIndex()),
		{Name: "unsealed", OK: usable, Detail: pick(usable, "secrets can be decrypted", reason)},
		n.diskCheck(),
		n.WritesCommit(),
	}
	if err := n.BelowFloor(); err != nil {
		checks = append(checks, Check{Name: FloorCheck, Detail: err.Error()})
	}
	if n.cfg.Network != nil {
		checks = append(checks, n.networkCheck())
	}
	if n.cfg.Checks != nil {
		checks = append(checks, n.cfg.Checks()...)
	}
	return checks
}

// diskCheck fails if the data folder was deleted or replaced, or if its disk hangs. Otherwise it
// checks the free disk space.
func (n *Node) diskCheck() Check {
	if err := n.folder.LastPoll(); err != nil {
		return Check{Name: "disk", Detail: datadir.WithNextStep(err).Error()}
	}
	if err := n.DiskHangs(); err != nil {
		return Check{Name: "disk", Detail: err.Error()}
	}
	return n.spaceCheck()
}

// memberCheck passes only for a voter, because a rolling restart must not count a non-voting member
// as available.
func memberCheck(s Status) Check {
	c := Check{Name: "member", Detail: "not part of a cluster"}
	for _, p := range s.Peers {
		if p.ID != s.NodeID {
			continue
		}
		c.OK = p.Voter
		if c.OK {
			c.Detail = fmt.Sprintf("voting member of a cluster of %d", len(s.Peers))
		} else {
			c.Detail = fmt.Sprintf("non-voting member of a cluster of %d", len(s.Peers))
		}
	}
	return c
}

// leaderDetail says who leads, or why nobody does.
func (n *Node) leaderDetail(s Status) string {
	switch {
	case s.LeaderAPI != "":
		return "led by " + s.LeaderID
	case s.LeaderID != "":
		return "leader " + s.LeaderID + " has not announced its URL yet"
	case s.ElectedID == "":
		return "no leader known"
	case s.ElectedID != s.NodeID:
		return s.ElectedID + " was elected but has no leadership session yet"
	}
	reason, ok := n.mayLead()
	if ok && n.BelowFloor() != nil {
		reason = ErrBelowFloor.Error()
		ok = false
	}
	return fmt.Sprintf("%s was elected but has no leadership session: %s", s.ElectedID, pick(ok, "starting", reason))
}

// caughtUpCheck passes once the node has applied everything that was committed when it first heard
// from a leader. The goal is the leader's commit index. This node's own commit index covers only
// the entries that it has received, and would make a lagging node look up to date. The check also
// fails while another member reports a restore that this node has not applied.
func (n *Node) caughtUpCheck(s Status, goal uint64) Check {
	if err := n.MissedRestore(); err != nil {
		return Check{Name: "caught-up", Detail: err.Error()}
	}
	reachedGoal := goal > 0 && s.AppliedIndex >= goal
	if s.IsLeader || reachedGoal {
		n.caughtUp.Store(true)
	}
	ok := n.caughtUp.Load()
	detail := fmt.Sprintf("applied %d of %d log entries", s.AppliedIndex, goal)
	switch {
	case ok:
		detail = "has caught up with the leader"
	case goal == 0:
		detail = fmt.Sprintf("applied log entry %d; waiting for a leader", s.AppliedIndex)
	}
	return Check{Name: "caught-up", OK: ok, Detail: detail}
}

// CaughtUp returns the readiness check named "caught-up".
func (n *Node) CaughtUp() Check { return n.caughtUpCheck(n.Status(), n.raft.FirstCommitIndex()) }

func pick(ok bool, yes, no string) string {
	if ok {
		return yes
	}
	return no
}

// maxWaitShare is the fraction of its time that a node may spend waiting for a processor before
// [Node.ProcessorCheck] fails.
const maxWaitShare = 0.25

// ProcessorCheck fails while this node lacks processor time. The check must not affect readiness,
// because the other nodes would then have to serve this node's clients too.
func (n *Node) ProcessorCheck() Check { return processorCheck(n.raft.ProcessorWaitShare()) }

func processorCheck(share float64) Check {
	return Check{
		Name:   "processor",
		OK:     share <= maxWaitShare,
		Detail: fmt.Sprintf("waiting for CPU %.0f %% of the time", 100*share),
	}
}

// CommitsCheck names the readiness check that fails while this node sees no write committed.
const CommitsCheck = "commits"

// commitTimeouts is how long writes may wait before a node is not ready, in heartbeat timeouts.
// That is enough time to replace a leader that commits nothing.
const commitTimeouts = 10

// WritesCommit returns the check [CommitsCheck]. The check fails if writes stall, whatever the
// cause. It detects a stall in two ways. First, the leader reports how long its entries have waited
// for a commit. Second, every leader writes a tick entry once per TickInterval, so a node that
// applies nothing for much longer detects the stall without any report.
func (n *Node) WritesCommit() Check {
	limit := commitTimeouts * n.cfg.HeartbeatTimeout
	if waited := n.raft.CommitWait(); waited >= limit {
		return Check{
			Name:   CommitsCheck,
			Detail: fmt.Sprintf("the leader has committed no entry for %v", waited.Round(time.Second)),
		}
	}
	if idle := time.Since(*n.replica.advancedAt.Load()); idle >= n.cfg.TickInterval+limit {
		return Check{
			Name:   CommitsCheck,
			Detail: fmt.Sprintf("this node has applied no entry for %v", idle.Round(time.Second)),
		}
	}
	return Check{Name: CommitsCheck, OK: true, Detail: "no write is overdue"}
}

// readinessInterval is how often LogReadiness runs the checks. A failure that is seen only once,
// such as during a leader change, is not logged.
const readinessInterval = time.Second

// LogReadiness runs the readiness checks until the context ends. It logs when a check begins to
// fail and when it recovers.
func (n *Node) LogReadiness(ctx context.Context) {
	ticker := time.NewTicker(readinessInterval)
	defer ticker.Stop()
	history := readinessLog{failing: make(map[string]int), logged: make(map[string]string)}
	for {
		for _, c := range n.Checks() {
			switch history.observe(c) {
			case eventFails:
				n.log.Warn("not ready", "check", c.Name, "reason", c.Detail)
			case eventRecovered:
				n.log.Info("ready again", "check", c.Name, "detail", c.Detail)
			case eventNone:
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// readinessEvent says which log line, if any, the result of a check causes.
type readinessEvent int

const (
	eventNone readinessEvent = iota
	eventFails
	eventRecovered
)

// readinessLog remembers the results of earlier checks and what was logged about them.
type readinessLog struct {
	// failing counts the consecutive failures of each check.
	failing map[string]int
	// logged holds the reason that was logged for each failing check.
	logged map[string]string
}

func (r readinessLog) observe(c Check) readinessEvent {
	_, wasLogged := r.logged[c.Name]
	if c.OK {
		delete(r.failing, c.Name)
		delete(r.logged, c.Name)
		if wasLogged {
			return eventRecovered
		}
		return eventNone
	}
	r.failing[c.Name]++
	// A failing check is logged once, even if its message changes.
	if wasLogged || r.failing[c.Name] < 2 {
		return eventNone
	}
	r.logged[c.Name] = c.Detail
	return eventFails
}
