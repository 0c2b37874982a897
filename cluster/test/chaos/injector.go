package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	injectTime = 40 * time.Second
	healTime   = 60 * time.Second
	// diskTime limits the time until a member that lost its disk is a voter again. The other
	// members must commit its addition while they have faults of their own.
	diskTime = 4 * time.Minute
	// drainTime lets delayed messages arrive after a fault was healed.
	drainTime = 500 * time.Millisecond
)

// injector injects the faults of a plan into a cluster, and heals them.
type injector struct {
	cluster *testCluster
	seen    *observations
	out     io.Writer
	began   time.Time
	running sync.WaitGroup

	mu       sync.Mutex
	busy     map[int]bool // members whose process has a fault
	diskLost bool         // a member without its disk is not a voter again yet
	injected int
	skipped  int
	failed   []string
	done     []injectedFault
}

// injectedFault records a fault that has ended.
type injectedFault struct {
	leaderKilled bool
	since, until time.Time
}

func newInjector(s *testCluster, seen *observations, out io.Writer) *injector {
	inj := &injector{cluster: s, seen: seen, out: out, began: time.Now(), busy: map[int]bool{}}
	s.reserve = inj.reserve
	s.unreserve = inj.unreserve
	return inj
}

// reserve reserves a member for a fault that picks its target only while it runs. It returns false
// if the member has another fault.
func (inj *injector) reserve(member int) bool {
	inj.mu.Lock()
	defer inj.mu.Unlock()
	if inj.busy[member] {
		return false
	}
	inj.busy[member] = true
	return true
}

func (inj *injector) unreserve(member int) {
	inj.mu.Lock()
	defer inj.mu.Unlock()
	delete(inj.busy, member)
}

// execute executes the plan and returns when all faults are healed. If the context ends, it heals
// them early.
func (inj *injector) execute(ctx context.Context, plan []plannedFault) {
	began := time.Now()
	for _, s := range plan {
		if sleep.For(ctx, time.Until(began.Add(s.at))) != nil {
			break
		}
		inj.running.Go(func() { inj.inject(ctx, s) })
	}
	inj.running.Wait()
}

func (inj *injector) log(format string, args ...any) {
	inj.mu.Lock()
	defer inj.mu.Unlock()
	fmt.Fprintf(inj.out, "%s %7.3f  %s\n",
		time.Now().UTC().Format(clockFormat), time.Since(inj.began).Seconds(), fmt.Sprintf(format, args...))
}

func (inj *injector) inject(ctx context.Context, s plannedFault) {
	member, ok := inj.claim(s)
	if !ok {
		inj.log("#%d %s: skipped, the members have other faults", s.number, s.kind.name)
		return
	}
	fault := s.kind.make(inj.cluster, member, rand.New(rand.NewPCG(s.seed, 0))) //nolint:gosec // not a secret
	began := time.Now()
	inj.injectAndHeal(ctx, s, member, fault)
	if record := inj.cluster.duties; record != nil {
		members := s.kind.members(member, inj.cluster.count)
		inj.awaitRecovery(ctx, s, members)
		record.addImpairment(impairment{
			span{began, time.Now()},
			fmt.Sprintf("#%d %s", s.number, fault.Name()),
			members,
			s.kind,
		})
	}
}

// awaitRecovery waits until the members of a healed fault are healthy again.
func (inj *injector) awaitRecovery(ctx context.Context, s plannedFault, members []int) {
	_ = sleep.For(ctx, max(s.kind.lingers, drainTime))
	for _, member := range members {
		err := await.For(ctx, healthTime, errUnhealthy, func() bool { return inj.cluster.ready(ctx, member) })
		if errors.Is(err, errUnhealthy) {
			name := faults.NodeName(member)
			text := fmt.Sprintf("%s is not ready %s after the fault", name, healthTime)
			inj.fail(s, overdueError(text))
		}
	}
}

func (inj *injector) injectAndHeal(ctx context.Context, s plannedFault, member int, fault faults.Fault) {
	healed := false
	began := time.Now()
	leaderKilled := s.kind.name == "kill" && member == int(inj.seen.leader.Load())
	defer func() {
		inj.release(s, member, healed)
		inj.mu.Lock()
		defer inj.mu.Unlock()
		inj.done = append(inj.done, injectedFault{leaderKilled, began, time.Now()})
	}()
	if s.duration == 0 { // The fault ends automatically.
		inj.log("#%d %s", s.number, fault.Name())
	} else {
		inj.log("#%d %s, for %s", s.number, fault.Name(), s.duration.Round(time.Millisecond))
	}
	// The end of ctx must not interrupt a fault.
	whole := context.WithoutCancel(ctx)
	injecting, cancel := context.WithTimeout(whole, injectTime)
	heal, err := fault.Inject(injecting)
	cancel()
	if err != nil {
		inj.fail(s, err)
		return
	}
	_ = sleep.For(ctx, s.duration)
	limit := healTime
	if s.kind.scope == disk {
		limit = diskTime
	}
	healing, cancel := context.WithTimeout(whole, limit)
	defer cancel()
	if err := heal(healing); err != nil {
		inj.fail(s, err)
		return
	}
	healed = true
	inj.log("#%d end of %s", s.number, fault.Name())
}

// fail reports a fault that could not be injected or healed, since the test then proves nothing.
func (inj *injector) fail(s plannedFault, err error) {
	inj.log("FAILED #%d %v", s.number, err)
	found := inj.cluster.referee.blame(fmt.Errorf("a fault could not be injected or healed: #%d %w", s.number, err))
	inj.mu.Lock()
	defer inj.mu.Unlock()
	inj.failed = append(inj.failed, found...)
}

// violations must be called after all faults have ended.
func (inj *injector) violations() []string { return inj.failed }

// claim selects the member for a fault. It returns false if none is available.
func (inj *injector) claim(s plannedFault) (member int, ok bool) {
	inj.mu.Lock()
	defer inj.mu.Unlock()
	member = s.member
	if leader := int(inj.seen.leader.Load()); s.leader && leader >= 0 {
		member = leader
	}
	if s.kind.needsNoProcess() {
		inj.injected++
		return member, true
	}
	// Only one member at a time loses its disk, and a fault of all members needs all of them.
	losesSecondDisk := s.kind.scope == disk && inj.diskLost
	needsBusyMember := s.kind.scope == everyone && len(inj.busy) > 0
	if losesSecondDisk || needsBusyMember {
		inj.skipped++
		return 0, false
	}
	if s.kind.scope == everyone {
		for i := range inj.cluster.count {
			inj.busy[i] = true
		}
		inj.injected++
		return member, true
	}
	for range inj.cluster.count {
		if !inj.busy[member] {
			inj.busy[member] = true
			inj.diskLost = inj.diskLost || s.kind.scope == disk
			inj.injected++
			return member, true
		}
		member = (member + 1) % inj.cluster.count
	}
	inj.skipped++
	return 0, false
}

// release releases the members of a fault. If a member did not recover from a lost disk, no further
// disk may be lost, because then a majority might no longer have the data.
func (inj *injector) release(s plannedFault, member int, healed bool) {
	inj.mu.Lock()
	defer inj.mu.Unlock()
	switch {
	case s.kind.needsNoProcess():
	case s.kind.scope == everyone:
		clear(inj.busy)
	default:
		delete(inj.busy, member)
		if s.kind.scope == disk {
			inj.diskLost = !healed
		}
	}
}

// hasFault reports whether a member's process has a fault now.
func (inj *injector) hasFault(member int) bool {
	inj.mu.Lock()
	defer inj.mu.Unlock()
	return inj.busy[member]
}

var errNotBack = overdueError("the node does not become a voter again")
