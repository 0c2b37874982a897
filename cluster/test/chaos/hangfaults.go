package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node/sleep"
)

// milliseconds draws a time between two numbers of milliseconds.
func milliseconds(r *rand.Rand, least, most int) time.Duration {
	return time.Duration(least+r.IntN(most-least+1)) * time.Millisecond
}

func (s *testCluster) freezeDisk(member int, _ *rand.Rand) faults.Fault {
	return s.loopDisks[member].Frozen()
}

func (s *testCluster) slowDisk(member int, r *rand.Rand) faults.Fault {
	return s.loopDisks[member].Slow(milliseconds(r, 50, 1000))
}

// hangLog blocks writes to the Raft log until the fault is healed. Unlike a frozen disk, it needs
// no root.
func (s *testCluster) hangLog(member int, _ *rand.Rand) faults.Fault {
	return s.LogStalls(member, time.Hour)
}

func (s *testCluster) starve(member int, r *rand.Rand) faults.Fault {
	return s.Starve(member, milliseconds(r, 40, 400))
}

// jumpClock sets the clock an hour forward or back. Healing it is a jump the other way.
func (s *testCluster) jumpClock(member int, r *rand.Rand) faults.Fault {
	return s.ClockOff(member, []time.Duration{time.Hour, -time.Hour}[r.IntN(2)])
}

// slowAllDisks delays the log writes of all members by more than a heartbeat timeout.
func (s *testCluster) slowAllDisks(_ int, r *rand.Rand) faults.Fault {
	by := milliseconds(r, 600, 1200)
	each := make([]faults.Fault, s.count)
	for i := range each {
		// Unlike LogStalls, this restarts no node, so the supervisor reports any node that has
		// stopped.
		node := faults.NodeName(i)
		each[i] = faults.New(node, func(context.Context) (func(context.Context) error, error) {
			return func(context.Context) error { return s.Points.HealLog(node) }, s.Points.StallLog(node, by)
		})
	}
	return s.slowAll("logs of all nodes stall by "+by.String(), each)
}

// slowElectionTime is how soon nodes whose disk syncs take 100 ms must sign again after losing
// their leader.
const slowElectionTime = 5 * time.Second

// slowElection makes the syncs of all nodes as slow as the manual allows, and kills or freezes the
// leader.
func (s *testCluster) slowElection(leader int, r *rand.Rand) faults.Fault {
	by := milliseconds(r, 85, 100)
	loss := []faults.Fault{s.Kill(leader), s.Pause(leader)}[r.IntN(2)]
	var each []faults.Fault
	for i := range s.count {
		each = append(each, s.SlowSyncs(i, by))
	}
	name := fmt.Sprintf("%s while all syncs take %s", loss.Name(), by)
	return faults.New(name, func(ctx context.Context) (func(context.Context) error, error) {
		healAll, err := injectAll(ctx, append(each, loss))
		if err != nil {
			return nil, err
		}
		due := time.Now().Add(slowElectionTime)
		return func(ctx context.Context) error {
			s.duties.addTolerable(span{due, time.Now()})
			return healAll(ctx)
		}, nil
	})
}

// starveAll stops each member at its own rhythm, so that they rarely run at the same time.
func (s *testCluster) starveAll(_ int, r *rand.Rand) faults.Fault {
	each := make([]faults.Fault, s.count)
	stops := make([]time.Duration, s.count)
	for i := range each {
		stops[i] = milliseconds(r, 150, 350)
		each[i] = s.Starve(i, stops[i])
	}
	return s.slowAll(fmt.Sprintf("starve all nodes, with stops of %v", stops), each)
}

// injectAll injects faults in order. If one fails, it heals the earlier ones.
func injectAll(ctx context.Context, each []faults.Fault) (healAll func(context.Context) error, err error) {
	var heals []func(context.Context) error
	healAll = func(ctx context.Context) (err error) {
		for _, heal := range heals {
			err = errors.Join(err, heal(ctx))
		}
		return err
	}
	for _, fault := range each {
		heal, err := fault.Inject(ctx)
		if err != nil {
			return nil, errors.Join(err, healAll(ctx))
		}
		heals = append(heals, heal)
	}
	return healAll, nil
}

// slowAll injects a fault for each member, and records who leads meanwhile.
func (s *testCluster) slowAll(name string, each []faults.Fault) faults.Fault {
	return faults.New(name, func(ctx context.Context) (func(context.Context) error, error) {
		healAll, err := injectAll(ctx, each)
		if err != nil {
			return nil, err
		}
		watching, stop := context.WithCancel(context.WithoutCancel(ctx))
		period := make(chan slowPeriod)
		go func() { period <- s.watchLeaders(watching) }()
		return func(ctx context.Context) error {
			stop()
			s.duties.addSlowPeriod(<-period)
			return healAll(ctx)
		}, nil
	})
}

// watchLeaders records the leader of each term that it sees, until the context ends.
func (s *testCluster) watchLeaders(ctx context.Context) (period slowPeriod) {
	period.since = time.Now()
	var term int64
	for ctx.Err() == nil {
		began := time.Now()
		led := false
		for i, api := range s.Nodes.APIs() {
			// A starved leader can need over a second to answer, and must not count as absent for
			// that.
			c, leads := s.clusterStatusWithin(ctx, api, dutyWindow)
			led = led || leads
			if leads && c.Term > term {
				term = c.Term
				period.leaders = append(period.leaders, fmt.Sprintf("%s in term %d", faults.NodeName(i), term))
			}
		}
		if sleep.For(ctx, watchGap) == nil && !led {
			period.leaderless += time.Since(began)
		}
	}
	period.until = time.Now()
	return period
}
