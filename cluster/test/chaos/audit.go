package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/test/chaos/history"
	"github.com/keysteward/keysteward/cluster/test/chaos/ledger"
)

// This file judges a run of the chaos test, after the faults are healed and the clients have
// stopped. It compares independent records:
//
//  1. The nodes' states must agree with each other, with the chain and, if the run has one, with
//     Kubernetes. No key may have two holders.
//  2. The Raft logs on the nodes' disks must agree, and a replay of one must give the state that
//     the nodes reported.
//  3. The clients' history must be linearizable, and must have no slashable signatures and no
//     response with status 500.
//
// A missed time limit is a violation only if the machine was not overloaded. Otherwise the
// [referee] notes a doubt, and the run does not pass either.

const (
	// settleTime limits the wait until nothing is pending.
	settleTime = 90 * time.Second
	// compareTime limits the wait until the members have compared their running hashes, which cover
	// all entries that they have applied.
	compareTime = time.Minute
	// linearizabilityTime limits the check for linearizability.
	linearizabilityTime = 2 * time.Minute
)

var errUnsettled = overdueError("nodes and chain do not become consistent")

// audit returns all violations after the clients have stopped. The parameter patience limits the
// wait for pending deposits.
func (p program) audit(
	ctx context.Context,
	out io.Writer,
	s *testCluster,
	w *workload,
	patience time.Duration,
) ([]string, error) {
	ofNodes, err := s.auditNodes(ctx, out, w, patience)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	found := slices.Concat(w.auditClients(), ofNodes, s.loggedErrors())
	if len(found) > 0 || s.referee.hasDoubts() {
		err = errors.Join(err, writeHistory(w, s.dir))
	}
	return found, err
}

// auditClients checks what the clients have observed. It needs no running node.
func (w *workload) auditClients() []string {
	ops := w.rec.Ops()
	page := filepath.Join(w.cluster.dir, "history.html")
	illegal, decided := history.Linearizable(ops, linearizabilityTime, page)
	if !decided {
		w.cluster.referee.doubt(fmt.Sprintf(
			"no result within %v for the linearizability of %d operations",
			linearizabilityTime, len(ops)))
	}
	found := slices.Concat(
		w.signing.Found(),
		w.validators.violations(w.signing, w.rec.Now()),
		history.CheckReads(ops),
		illegal,
	)
	if n := w.seen.internal.Load(); n > 0 {
		found = append(found, fmt.Sprintf("%d responses had status 500", n))
	}
	return found
}

// auditNodes compares the nodes with the chain and with Kubernetes. Then it stops them, and checks
// their logs.
func (s *testCluster) auditNodes(
	ctx context.Context,
	out io.Writer,
	w *workload,
	patience time.Duration,
) ([]string, error) {
	lastChange, err := s.appliedByAll(ctx)
	if err != nil {
		return append(w.poolViolations(ctx), s.referee.blame(err)...), nil
	}
	unsettled, state := s.awaitConsistent(ctx, patience, w.owners.mismatches)
	// If the state is still changing, a difference from a later read proves nothing.
	settled := len(unsettled) == 0
	found := s.referee.blameDelay(unsettled...)
	found = append(w.poolViolations(ctx), found...)
	if settled {
		found = slices.Concat(
			found,
			w.depositors.violations(state),
			w.stakers.violations(state),
			s.verify(ctx),
		)
	}
	fmt.Fprintf(out, "chaos: %s; %s\n", poolFigures(state), w.sharedPods.figures())
	if w.clouds != nil {
		found = append(found, w.clouds.violations(ctx, &s.referee)...)
		w.clouds.close()
	}
	lastChange-- // the last entry can be a checkpoint, which confirms only earlier entries
	s.awaitComparison(ctx, lastChange, min(patience, compareTime))
	applied, err := s.appliedByAll(ctx)
	if err != nil {
		return append(found, s.referee.blame(err)...), nil
	}
	if err := s.stop(); err != nil {
		return found, err
	}
	replayed, wrong := s.replayLogs(applied)
	found = append(found, wrong...)
	if replayed == nil {
		return found, nil
	}
	fmt.Fprintf(out,
		"chaos: %d log entries applied again; %d commands arrived in a later leadership session\n",
		applied, replayed.late)
	if replayed.confirmed < lastChange {
		late := fmt.Sprintf("the members were last compared at entry %d instead of %d or later",
			replayed.confirmed, lastChange)
		found = append(found, s.referee.blameDelay(late)...)
	}
	if settled {
		found = append(found, replayDifferences(replayed.machine.View(), state)...)
	}
	return found, nil
}

// awaitComparison waits until a leader has confirmed the members' running hashes at the index or
// later, and all nodes have applied the confirmation. If this takes too long, the audit of the logs
// reports it.
func (s *testCluster) awaitComparison(ctx context.Context, index uint64, limit time.Duration) {
	var confirmedBy uint64
	_ = await.For(ctx, limit, errUnsettled, func() bool {
		for _, api := range s.Nodes.APIs() {
			compared, err := s.comparedIndex(ctx, api)
			if confirmedBy == 0 && err == nil && compared >= index {
				confirmedBy, _ = s.appliedIndex(ctx, api)
			}
		}
		applied, err := s.appliedByAll(ctx)
		return err == nil && confirmedBy > 0 && applied >= confirmedBy
	})
}

func writeHistory(w *workload, dir string) error {
	file, err := os.Create(filepath.Join(dir, "history.jsonl"))
	if err != nil {
		return err
	}
	defer file.Close()
	return w.rec.Write(file)
}

// awaitConsistent waits until all nodes have the same state and the chain agrees. It returns the
// remaining differences and the state of the first node.
func (s *testCluster) awaitConsistent(
	ctx context.Context,
	patience time.Duration,
	more ...comparison,
) (found []string, state nodeState) {
	err := await.For(ctx, patience, errUnsettled, func() bool {
		found, state = s.compareNodes(ctx, more...)
		return len(found) == 0
	})
	if err != nil && len(found) == 0 {
		found = []string{err.Error()}
	}
	return found, state
}

// comparison returns differences between the chain and a node.
type comparison func(*ledger.Ledger, nodeState) []string

// compareNodes compares the nodes with each other, and with the chain.
func (s *testCluster) compareNodes(
	ctx context.Context,
	more ...comparison,
) (found []string, first nodeState) {
	for i, api := range s.Nodes.APIs() {
		state, err := s.state(ctx, api)
		if err != nil {
			return []string{fmt.Sprintf("n%d: %v", i+1, err)}, first
		}
		if i == 0 {
			first = state
		} else if d := difference(first, state); d != "" {
			found = append(found, fmt.Sprintf("n1 and n%d differ: %s", i+1, d))
		}
	}
	for _, a := range first.Allocations {
		if a.Proof.Kind != "" {
			found = append(found,
				fmt.Sprintf("the keys of %s are still quarantined with proof", a.Pod))
		}
	}
	found = append(found, holderViolations(first)...)
	chain, err := s.ledger.Read(ctx)
	if err != nil {
		return append(found, err.Error()), first
	}
	for _, differences := range more {
		found = append(found, differences(chain, first)...)
	}
	violations := ledger.Violations(chain, first.Deposits, first.Accounts, first.Changes...)
	return append(found, violations...), first
}

// difference describes the first difference between two states, or returns "" if there is none.
func difference(a, b nodeState) string {
	return cmp.Or(
		differs("keys", a.Keys, b.Keys),
		differs("deposits", a.Deposits, b.Deposits),
		differs("shares", a.Shares, b.Shares),
		differs("allocations", a.Allocations, b.Allocations),
		differs("accounts", a.Accounts, b.Accounts),
		differs("stake changes", a.Changes, b.Changes),
	)
}

func differs[T any](what string, a, b []T) string {
	for i := range min(len(a), len(b)) {
		if !reflect.DeepEqual(a[i], b[i]) {
			return fmt.Sprintf("%s: %+v and %+v", what, a[i], b[i])
		}
	}
	if len(a) != len(b) {
		return fmt.Sprintf("%d and %d %s", len(a), len(b), what)
	}
	return ""
}

// holderViolations checks that no key has two holders, and that keys and allocations agree.
func holderViolations(state nodeState) (found []string) {
	holder := map[string]wire.Allocation{}
	for _, a := range state.Allocations {
		for _, key := range a.Keys {
			if other, twice := holder[key]; twice {
				found = append(found,
					fmt.Sprintf("%s is held by %s and by %s", key, other.Pod, a.Pod))
			}
			holder[key] = a
		}
	}
	for _, k := range state.Keys {
		a, has := holder[k.Pubkey]
		taken := k.State == wire.KeyStateHeld || k.State == wire.KeyStateResting
		holderDiffers := has && (a.Pod != k.Holder.Pod ||
			a.PodUID != k.Holder.PodUID ||
			string(a.State) != string(k.State))
		if has != taken || holderDiffers {
			found = append(found,
				fmt.Sprintf("%s is %s, held by %q, and an allocation has it: %t (%s)",
					k.Pubkey, k.State, k.Holder.Pod, has, a.Pod))
		}
		if has && k.Fence > a.Fence {
			found = append(found,
				fmt.Sprintf("%s has fence %d, its allocation %d", k.Pubkey, k.Fence, a.Fence))
		}
	}
	return found
}
