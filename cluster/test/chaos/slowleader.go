package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// clockSlowdown is how much slower the clock of one member is: it considers its leader lease
	// valid long after the others elected another leader. Safety must not depend on clocks.
	clockSlowdown = 8
	repetitions   = 3
	// calmTime lets an idle leader replicate everything.
	calmTime = 300 * time.Millisecond
	// maxDelay is the maximum delay of connections to the leader.
	maxDelay = 500 * time.Millisecond
	// leaderDelay delays the leader's requests until after the next election. The leader's
	// responses must not be delayed, or its successor could not complete a TLS handshake with it
	// before the leader lease ends.
	leaderDelay = 4 * time.Second
	// learnTime limits the wait until the slow leader learns of the later term.
	learnTime = 4 * time.Second
	// cutOffTime covers an election among the other members, and the slow leader's lease.
	cutOffTime = 2 * time.Second
)

func (p program) slowMember() int { return int(p.seed % uint64(p.nodes)) } //nolint:gosec // a handful

// isolateSlowLeader makes the member with the slow clock the leader, delays all its requests, and
// delays each connection to it by a different time. The leader first holds back all commands, and
// proposes them at the moment when it can learn of a later term. So two nodes consider themselves
// the leader, and the new leader's messages arrive out of order. That order is random, hence the
// repetitions. Finally the leader is cut off without holding anything back, while clients read from
// it.
func (s *testCluster) isolateSlowLeader(_ int, _ *rand.Rand) faults.Fault {
	member := s.slow
	return faults.New(faults.NodeName(member)+" leads without connections to others",
		func(ctx context.Context) (func(context.Context) error, error) {
			if !s.reserve(member) {
				return healNothing, nil
			}
			defer s.unreserve(member)
			for range repetitions {
				if !s.makeLeader(ctx, member) {
					continue
				}
				if err := s.isolateOnce(ctx, member); err != nil {
					return nil, err
				}
			}
			if !s.makeLeader(ctx, member) {
				return healNothing, nil
			}
			return healNothing, s.cutOff(ctx, member)
		})
}

// makeLeader transfers leadership to a member, and reports whether it succeeded. The first transfer
// after an isolation usually fails. The attempts are a second apart, because a leader rejects
// changes during a transfer.
func (s *testCluster) makeLeader(ctx context.Context, member int) bool {
	const attempts = 4
	leads := func() bool { return s.leads(ctx, member) }
	for range attempts {
		if !leads() {
			s.transferTo(ctx, member)
		}
		if await.For(ctx, time.Second, errNotTransferred, leads) == nil {
			return true
		}
	}
	return false
}

func (s *testCluster) isolateOnce(ctx context.Context, member int) error {
	name := faults.NodeName(member)
	if err := s.Points.HoldRequests(name); err != nil {
		return fmt.Errorf("hold commands: %w", err)
	}
	_ = sleep.For(ctx, calmTime)
	var undo []func()
	for other := range s.count {
		if other != member {
			undo = append(undo, s.Links.Scatter(other, member, maxDelay),
				s.Links.DelayRequests(member, other, leaderDelay))
		}
	}
	s.awaitTerm(ctx, member)
	err := s.Points.ReleaseRequests(name)
	_ = sleep.For(ctx, maxDelay) // delayed messages arrive after that
	for _, f := range undo {
		f()
	}
	if err != nil {
		return fmt.Errorf("release commands: %w", err)
	}
	return nil
}

func (s *testCluster) cutOff(ctx context.Context, member int) error {
	heal, err := s.Isolate(member).Inject(ctx)
	if err != nil {
		return err
	}
	_ = sleep.For(ctx, cutOffTime)
	return heal(ctx)
}

// awaitTerm waits until a member knows a later term, or for learnTime.
func (s *testCluster) awaitTerm(ctx context.Context, member int) {
	const lookGap = 2 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, learnTime)
	defer cancel()
	term := func() (now int64) {
		var c wire.Cluster
		if s.ask(ctx, s.Nodes.APIs()[member], "/v1/cluster", nil, &c) == nil {
			now = c.Term
		}
		return now
	}
	for began := term(); term() <= began; {
		if sleep.For(ctx, lookGap) != nil {
			return
		}
	}
}
