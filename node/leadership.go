package node

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/sleep"
)

var errNoSessionNumber = errors.New("expected a session number")

// This file turns Raft's notices of won and lost leadership into leadership sessions ([Session]).
// After an election, the node takes these steps:
//
//  1. It applies all earlier log entries, and waits until it may lead ([Node.awaitEligible]).
//  2. It commits a BeginSession command. The term of that entry is the session's number. Below
//     the floor (floor.go), it then raises the feature level.
//  3. It runs the session until leadership ends. If a backup is restored before that, it ends the
//     session and returns to step 2.
//
// These invariants hold:
//
//   - A node has at most one session. The next one begins only when the previous one accepts no
//     more proposals.
//   - A session that does not end in time stops the node ([Node.isStuck]). The node also stops if,
//     as a new leader, it keeps its leadership but cannot commit ([Node.retryUntilCommitted]).

// watchLeadership calls start each time that this node becomes the leader. start returns a
// function, end, which must stop the leader's work and wait for it. watchLeadership calls end for
// every value that arrives on the channel, even for true: two true values in a row mean that
// leadership was lost and regained.
func watchLeadership(
	ctx context.Context,
	leading <-chan bool,
	start func(context.Context) (end func()),
) {
	end := func() {}
	defer func() { end() }()
	for {
		select {
		case <-ctx.Done():
			return
		case leads := <-leading:
			end()
			end = func() {}
			if leads {
				end = start(ctx)
			}
		}
	}
}

var errStuck = errors.New("controller did not stop")

// stuckChecks is the number of steps into which isStuck divides its timeout.
const stuckChecks = 20

// isStuck waits until stopped is closed, and returns true if that takes longer than CommitTimeout.
// Slow work is not stuck, so time in which this node lacks processor time does not count, and a
// pause of the process counts as one step.
//
// The timeout restarts while the node applies entries that were committed before the call. A leader
// gets the result of its own entry only after those entries are applied, and after a restart they
// can be the whole log.
func (n *Node) isStuck(stopped <-chan struct{}) bool {
	committed := n.raft.CommitIndex()
	for checks := 0; checks < stuckChecks; {
		applied := n.replica.applied.Load()
		select {
		case <-stopped:
			return false
		case <-time.After(n.cfg.CommitTimeout / stuckChecks):
		}
		replaying := applied < committed && n.replica.applied.Load() > applied
		if replaying {
			checks = 0
		} else if !n.starved() {
			checks++
		}
	}
	return true
}

// startLeadership starts the leader's work in the background. The returned function stops that work
// and waits for it.
func (n *Node) startLeadership(ctx context.Context) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	n.running.Go(func() {
		defer close(done)
		if err := n.runLeadership(ctx); err != nil && ctx.Err() == nil {
			n.log.Error("leadership session failed", "error", err)
			n.fail(err)
		}
	})
	n.running.Go(func() {
		n.raft.GiveWayIfDiskHangs(ctx)
		cancel()
	})
	return func() {
		cancel()
		if n.isStuck(done) {
			// Stop the node. Raft could elect it again, but it cannot open a new session while the
			// old one is stuck.
			n.fail(fmt.Errorf("%w: %s", errStuck, n.activeControllers()))
		}
		<-done
	}
}

// runLeadership waits until the node may lead, and runs its sessions.
func (n *Node) runLeadership(ctx context.Context) error {
	level, err := n.awaitEligible(ctx)
	if err != nil {
		return err
	}
	n.leaderships.Add(1)
	for ctx.Err() == nil {
		term, err := n.beginSession(ctx)
		if err != nil {
			return err
		}
		// Followers learn that the session's first entry is committed when they receive the next
		// entry. This barrier, an entry without a command, is that next entry. Without it,
		// followers would learn of the commit up to 80 ms later.
		_ = n.raft.Barrier(n.cfg.CommitTimeout).Error()
		n.log.Info("leadership session started", "session", term, "node", n.ID())
		n.runSession(ctx, term, level)
		if ctx.Err() == nil {
			n.log.Warn("restarting leadership session after restore",
				"restore", n.View().Meta().GetRestore().GetNumber())
		}
		n.log.Info("leadership session ended", "session", term, "node", n.ID())
	}
	return nil
}

// runSession runs a session until leadership ends or a backup is restored. A restore ends the
// session because it invalidates decisions that were based on the old state. runSession returns
// only when the session accepts no more proposals, so its proposals precede the next session in the
// log.
func (n *Node) runSession(ctx context.Context, term uint64, level uint32) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replaced := n.View().WatchReplaced()
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ended := make(chan struct{})
	defer close(ended)
	watcher.Go(func() {
		if !replaced.Wait(ctx.Done()) {
			return
		}
		cancel()
		if n.isStuck(ended) {
			n.fail(fmt.Errorf("%w: %s", errStuck, n.activeControllers()))
		}
	})
	newSession(n, term).run(ctx, level)
}

// beginSession commits the log entry that begins a session. It returns the session's number, which
// is that entry's term.
func (n *Node) beginSession(ctx context.Context) (uint64, error) {
	clusterID := make([]byte, 16)
	_, _ = rand.Read(clusterID) // Read never fails.
	begin := &fsmpb.Command{
		Version: fsm.CommandVersion,
		WallMs:  n.wallClock.Timestamp().UnixMilli(),
		Body: fsmpb.BodyOf(&fsmpb.BeginSession{
			NodeId:       n.ID(),
			NewClusterId: hex.EncodeToString(clusterID),
		}),
	}
	entry, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{begin}})
	if err != nil {
		return 0, fmt.Errorf("encode session: %w", err)
	}
	var term uint64
	err = n.retryUntilCommitted(ctx, "session", func() error {
		results, err := awaitResults(n.raft.Apply(entry, n.cfg.CommitTimeout), 1)
		if err != nil {
			return err
		}
		if err := results[0].Err(); err != nil {
			return fmt.Errorf("begin a leadership session: %w", err)
		}
		var ok bool
		term, ok = results[0].Value.(uint64)
		if !ok || term == 0 {
			return fmt.Errorf("%w, got %v", errNoSessionNumber, results[0].Value)
		}
		return nil
	})
	return term, err
}

// retryUntilCommitted repeats a Raft operation of a new leader until it succeeds. A leader that
// cannot commit for CommitTimeout does not recover, so the process must restart. The context ends
// when leadership is lost.
func (n *Node) retryUntilCommitted(ctx context.Context, what string, op func() error) error {
	deadline := time.Now().Add(n.cfg.CommitTimeout)
	for {
		applied := n.replica.applied.Load()
		err := op()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if n.replica.applied.Load() > applied {
			// The node is still replaying a long log, and Raft accepts no entries meanwhile.
			deadline = time.Now().Add(n.cfg.CommitTimeout)
		}
		stuck := time.Now().After(deadline) && cannotCommit(err) && !n.starved()
		if stuck || errors.Is(err, raft.ErrRaftShutdown) {
			return fmt.Errorf("commit %s: %w", what, err)
		}
		if err := sleep.For(ctx, n.cfg.LeaseTimeout/4); err != nil {
			return err
		}
	}
}

// cannotCommit reports whether an error can mean that a leader is unable to commit. Errors about
// lost leadership do not count, because a healthy leader also gets such errors after its process
// was paused.
func cannotCommit(err error) bool {
	return !errors.Is(err, raft.ErrNotLeader) && !errors.Is(err, raft.ErrLeadershipLost) &&
		!errors.Is(err, fsm.Refused(fsm.StaleSession))
}
