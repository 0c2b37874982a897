package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/failpoint"
)

const (
	// arrivalTime limits the wait for a process at a failpoint. If none arrives, there may be
	// nothing to do.
	arrivalTime = 8 * time.Second
	// successorTime limits the wait for a successor, which may need the vote of the member with the
	// slow clock. transferTime limits a leadership transfer. Together they are below 20 s, after
	// which a former leader that is held at a failpoint would exit.
	successorTime = 7 * time.Second
	transferTime  = 5 * time.Second
)

var errNotTransferred = overdueError("leadership was not transferred")

// healNothing heals a fault that was not injected.
func healNothing(context.Context) error { return nil }

// holdAt waits until a process is held at a failpoint, and reserves its member. ok is false if no
// process arrives, or if the member has another fault. The caller must release the point.
func (s *testCluster) holdAt(ctx context.Context, point failpoint.Name) (member int, ok bool, err error) {
	if err := s.Points.Arm(point); err != nil {
		return 0, false, err
	}
	return s.awaitHeld(ctx, point, arrivalTime)
}

// awaitHeld is holdAt for an armed point.
func (s *testCluster) awaitHeld(
	ctx context.Context, point failpoint.Name, limit time.Duration,
) (member int, ok bool, err error) {
	pid := 0
	err = await.For(ctx, limit, errPointNotReached, func() bool {
		var failure error
		pid, failure = s.Points.Caught(point)
		return failure != nil || pid != 0
	})
	if pid == 0 {
		return 0, false, errors.Join(ctx.Err(), s.Points.Release(point))
	}
	member = s.find(func(i int) bool { return s.Nodes.PID(i) == pid })
	if member < 0 || !s.reserve(member) {
		return 0, false, s.Points.Release(point)
	}
	return member, true, err
}

var errPointNotReached = overdueError("no process reached the failpoint")

// find returns the first matching member, or -1.
func (s *testCluster) find(is func(member int) bool) int {
	for i := range s.count {
		if is(i) {
			return i
		}
	}
	return -1
}

// interruptAtPoint kills, pauses or isolates a leader between two steps of a deposit.
func (s *testCluster) interruptAtPoint(_ int, r *rand.Rand) faults.Fault {
	// The steps just before and after sending are the most critical, so they are drawn more often.
	points := append(deposits.Failpoints(), deposits.PointSigned, deposits.PointSigned,
		deposits.PointLogged, deposits.PointSent)
	point := points[r.IntN(len(points))]
	how := crashFaults()[r.IntN(3)]
	return faults.New(fmt.Sprintf("%s the process that reaches %q", how, point),
		func(ctx context.Context) (func(context.Context) error, error) {
			member, ok, err := s.holdAt(ctx, point)
			if !ok || err != nil {
				return healNothing, err
			}
			heal, err := s.crashFault(how, member).Inject(ctx)
			if err == nil && how == crashPause { // it continues after it is resumed
				return s.healAndRelease(heal, point, member), nil
			}
			err = errors.Join(err, s.Points.Release(point))
			if err != nil {
				s.unreserve(member)
				return nil, err
			}
			return s.healAndRelease(heal, "", member), nil
		})
}

// healAndRelease returns a function that calls heal, and then releases the point, if there is one,
// and the member.
func (s *testCluster) healAndRelease(
	heal func(context.Context) error, point failpoint.Name, member int,
) func(context.Context) error {
	return func(ctx context.Context) error {
		defer s.unreserve(member)
		err := heal(ctx)
		if point != "" {
			err = errors.Join(err, s.Points.Release(point))
		}
		return err
	}
}

// proposeLate holds a leader that has accepted commands but not proposed them to Raft. Another node
// leads meanwhile, and then the first node leads again and proposes the commands of its earlier
// leadership session.
func (s *testCluster) proposeLate(_ int, _ *rand.Rand) faults.Fault {
	return faults.New(
		"propose commands of an earlier session",
		func(ctx context.Context) (func(context.Context) error, error) {
			// A second fault of this kind would release the commands that the first one holds.
			if !s.proposingLate.TryLock() {
				return healNothing, nil
			}
			defer s.proposingLate.Unlock()
			member, ok, err := s.holdAt(ctx, node.PointEnqueue)
			if !ok || err != nil {
				return healNothing, err
			}
			defer s.unreserve(member)
			// Isolate the leader, because a leadership transfer would block: its audit record would
			// queue behind the held commands.
			heal, err := s.Isolate(member).Inject(ctx)
			if err != nil {
				return nil, errors.Join(err, s.Points.Release(node.PointEnqueue))
			}
			err = await.For(ctx, successorTime, errNotTransferred, func() bool { return s.anotherLeads(ctx, member) })
			if failed := heal(ctx); failed != nil {
				return nil, errors.Join(failed, s.Points.Release(node.PointEnqueue))
			}
			if err == nil { // other faults can prevent the election
				_ = await.For(ctx, transferTime, errNotTransferred, func() bool {
					s.transferTo(ctx, member) // fails until the others can reach it
					return s.leads(ctx, member)
				})
			}
			return healNothing, s.Points.Release(node.PointEnqueue)
		})
}

// leads reports whether a member considers itself the leader.
func (s *testCluster) leads(ctx context.Context, member int) bool {
	_, leads := s.clusterStatus(ctx, s.Nodes.APIs()[member])
	return leads
}

func (s *testCluster) anotherLeads(ctx context.Context, member int) bool {
	return s.find(func(i int) bool { return i != member && s.leads(ctx, i) }) >= 0
}

func (s *testCluster) transferLeadership(member int, _ *rand.Rand) faults.Fault {
	return faults.New("transfer leadership to "+faults.NodeName(member),
		func(ctx context.Context) (func(context.Context) error, error) {
			s.transferTo(ctx, member)
			return healNothing, nil
		})
}

// transferTo sends the request to all other nodes. Only the leader accepts it.
func (s *testCluster) transferTo(ctx context.Context, member int) {
	for i := range s.count {
		if i != member {
			_ = s.transfer(ctx, i, member)
		}
	}
}

func (s *testCluster) transfer(ctx context.Context, from, to int) error {
	ctx, cancel := context.WithTimeout(ctx, transferTime)
	defer cancel()
	id := s.idOf(ctx, to)
	if id == "" {
		return errNotTransferred
	}
	return s.send(ctx, http.MethodPost, s.Nodes.APIs()[from]+"/v1/cluster/transfer", []byte(`{"to":"`+id+`"}`), nil)
}
