package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/big"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

// This file runs `make crash`. Each case holds the leader at a point, which is a failpoint between
// two steps of a deposit, and injects a fault there.

const (
	// answerTime limits how long a pod waits for its keys, including the duration of the fault.
	answerTime = 120 * time.Second
	// reachPointTime limits the wait until a deposit reaches a point: a few blocks.
	reachPointTime = 60 * time.Second
	// electionTime limits the election of a new leader. It is below 20 s, after which a node that
	// is held at a point would exit.
	electionTime = 15 * time.Second
	// restoreTime limits the time after a case until nothing is pending and all nodes agree.
	restoreTime = 30 * time.Second
)

// These are values for the minimum tip that geth accepts, in wei per gas. A deposit first offers
// one gwei, and its replacement offers an eighth more, so only the replacement reaches highFee.
const (
	usualFee = 1
	highFee  = 1_100_000_000
)

// crashAll runs all cases on one cluster and one chain until the first violation. Each check covers
// the whole history, so that late effects are found too.
func (p program) crashAll(ctx context.Context, out io.Writer, s *testCluster) (found []string, err error) {
	d := newDepositors(s)
	r := rand.New(rand.NewPCG(p.seed, 0)) //nolint:gosec // not a secret
	var cases []crash
	for range p.runs {
		cases = append(cases, planCrashes(r, p.points, p.faults)...)
	}
	for i, c := range cases {
		began := time.Now()
		found = s.crash(ctx, c, d)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		fmt.Fprintf(out, "  %2d/%d  %-76s %5.1f s  %d violations\n",
			i+1, len(cases), c, time.Since(began).Seconds(), len(found))
		if len(found) > 0 || s.referee.hasDoubts() {
			return found, nil
		}
	}
	return s.verify(ctx), nil
}

// crash runs one case. A point that was not reached counts as a violation.
func (s *testCluster) crash(ctx context.Context, c crash, d *depositors) (found []string) {
	limited, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	if err := s.interruptDeposit(ctx, limited, c, d); err != nil {
		found = s.referee.blame(fmt.Errorf("%s: %w", c, err))
	}
	d.asking.Wait()
	if err := s.Nodes.AwaitReady(ctx); err != nil {
		return append(found, s.referee.blameDelay(fmt.Sprintf("not all nodes are ready again: %v", err))...)
	}
	if ended := s.Nodes.Losses(); ended != s.kills {
		return append(found, fmt.Sprintf("%d nodes were killed, but %d stopped", s.kills, ended))
	}
	more, state := s.awaitConsistent(ctx, restoreTime)
	if len(more) == 0 {
		return append(found, d.auditAll(state)...)
	}
	found = slices.Concat(found, d.signing.Found(), s.referee.blameDelay(more...))
	chain, err := s.ledger.Read(ctx)
	if err != nil {
		return append(found, s.referee.blame(err)...)
	}
	return append(found, chain.RepeatedDeposits()...)
}

// interruptDeposit holds the leader between two steps of a deposit, injects the fault, and heals
// it. It always releases the leader. Pods request keys until the second context, limited, ends.
func (s *testCluster) interruptDeposit(ctx, limited context.Context, c crash, d *depositors) (err error) {
	release := func() error { return errors.Join(s.Points.Release(c.point), s.setLeastFee(ctx, usualFee)) }
	defer func() { err = errors.Join(err, release()) }()
	member, err := s.holdLeader(ctx, limited, c, d)
	if err != nil {
		return err
	}
	heal, err := s.crashFault(c.fault, member).Inject(ctx)
	if err != nil {
		return err
	}
	switch {
	case c.fault == crashKill:
		s.kills++
	case c.fault == crashIsolate && c.resume == immediately:
		err = s.Points.Release(c.point)
	}
	d.request(limited, c.keysDuring...)
	if c.heal == immediately {
		return errors.Join(err, heal(ctx))
	}
	err = errors.Join(err, await.For(ctx, electionTime, errNotTransferred, func() bool {
		return s.anotherLeads(ctx, member)
	}), release())
	if c.heal == afterAllocation && err == nil {
		d.asking.Wait()
	}
	return errors.Join(err, heal(ctx))
}

func (s *testCluster) crashFault(name string, member int) faults.Fault {
	return map[string]func(int) faults.Fault{
		crashKill:    s.Kill,
		crashPause:   s.Pause,
		crashIsolate: s.Isolate,
	}[name](member)
}

// holdLeader lets pods request keys and returns the member that is held at the point.
func (s *testCluster) holdLeader(ctx, limited context.Context, c crash, d *depositors) (member int, err error) {
	if c.replaced {
		if err := s.setLeastFee(ctx, highFee); err != nil {
			return 0, err
		}
	}
	if err := s.Points.Arm(c.point); err != nil {
		return 0, err
	}
	d.request(limited, c.keysBefore...)
	member, ok, err := s.awaitHeld(ctx, c.point, reachPointTime)
	if err == nil && !ok {
		err = errPointNotReached
	}
	return member, err
}

// setLeastFee sets the minimum tip of geth in wei per gas.
func (s *testCluster) setLeastFee(ctx context.Context, wei int64) error {
	if err := s.chain.Client().CallContext(ctx, nil, "miner_setGasPrice", (*hexutil.Big)(big.NewInt(wei))); err != nil {
		return fmt.Errorf("set the minimum fee of geth: %w", err)
	}
	return nil
}

// auditAll checks that each pod has the keys that it requested, and that there are no other keys.
// No pod may have released its keys.
func (d *depositors) auditAll(state nodeState) (found []string) {
	found = append(d.signing.Found(), d.violations(state)...)
	asked := 0
	for _, one := range d.all {
		asked += int(one.keys)
		if len(one.got) == 0 {
			found = append(found, fmt.Sprintf("%s requested %d keys and has none: %v", one.name, one.keys, one.err))
		}
	}
	if len(state.Keys) != asked || len(state.Deposits) != asked {
		found = append(found, fmt.Sprintf("pods requested %d keys, but there are %d keys and %d deposits",
			asked, len(state.Keys), len(state.Deposits)))
	}
	for _, k := range state.Keys {
		if k.State != wire.KeyStateHeld {
			found = append(found, fmt.Sprintf("%s is %s, not held", k.Pubkey, k.State))
		}
	}
	return found
}
