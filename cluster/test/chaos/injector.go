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
	onDone  sync.WaitGroup

	mu       sync.Mutex
	busy     map[int]bool // members whose process has a fault
	lost     bool         // a member without its disk is not a voter again yet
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
	t := &injector{cluster: s, seen: seen, out: out, began: time.Now(), busy: map[int]bool{}}
	s.reserve = t.reserve
	s.unreserve = t.unreserve
	return t
}

// reserve reserves a member for a fault that picks its target only while it runs. It returns false
// if the member has another fault.
func (t *injector) reserve(member int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.busy[member] {
		return false
	}
	t.busy[member] = true
	return true
}

func (t *injector) unreserve(member int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.busy, member)
}

// execute executes the plan and returns when all faults are healed. If the context ends, it heals
// them early.
func (t *injector) execute(ctx context.Context, plan []plannedFault) {
	began := time.Now()
	for _, s := range plan {
		if sleep.For(ctx, time.Until(began.Add(s.at))) != nil {
			break
		}
		t.onDone.Go(func() { t.inject(ctx, s) })
	}
	t.onDone.Wait()
}

func (t *injector) log(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fmt.Fprintf(t.out, "%s %7.3f  %s\n",
		time.Now().UTC().Format(clockFormat), time.Since(t.began).Seconds(), fmt.Sprintf(format, args...))
}

func (t *injector) inject(ctx context.Context, s plannedFault) {
	member, ok := t.claim(s)
	if !ok {
		t.log("#%d %s: skipped, the members have other faults", s.number, s.kind.name)
		return
	}
	fault := s.kind.make(t.cluster, member, rand.New(rand.NewPCG(s.seed, 0))) //nolint:gosec // not a secret
	began := time.Now()
	t.injectAndHeal(ctx, s, member, fault)
	if record := t.cluster.duties; record != nil {
		members := s.kind.members(member, t.cluster.count)
		t.awaitRecovery(ctx, s, members)
		record.addImpairment(impairment{
			span{began, time.Now()},
			fmt.Sprintf("#%d %s", s.number, fault.Name()),
			members,
			s.kind,
		})
	}
}

// awaitRecovery waits until the members of a healed fault are healthy again.
func (t *injector) awaitRecovery(ctx context.Context, s plannedFault, members []int) {
	_ = sleep.For(ctx, max(s.kind.lingers, drainTime))
	for _, member := range members {
		err := await.For(ctx, healthTime, errUnhealthy, func() bool { return t.cluster.ready(ctx, member) })
		if errors.Is(err, errUnhealthy) {
			name := faults.NodeName(member)
			text := fmt.Sprintf("%s is not ready %s after the fault", name, healthTime)
			t.fail(s, overdueError(text))
		}
	}
}

func (t *injector) injectAndHeal(ctx context.Context, s plannedFault, member int, fault faults.Fault) {
	healed := false
	began := time.Now()
	leaderKilled := s.kind.name == "kill" && member == int(t.seen.leader.Load())
	defer func() {
		t.release(s, member, healed)
		t.mu.Lock()
		defer t.mu.Unlock()
		t.done = append(t.done, injectedFault{leaderKilled, began, time.Now()})
	}()
	if s.duration == 0 { // The fault ends automatically.
		t.log("#%d %s", s.number, fault.Name())
	} else {
		t.log("#%d %s, for %s", s.number, fault.Name(), s.duration.Round(time.Millisecond))
	}
	// The end of ctx must not interrupt a fault.
	whole := context.WithoutCancel(ctx)
	injecting, cancel := context.WithTimeout(whole, injectTime)
	heal, err := fault.Inject(injecting)
	cancel()
	if err != nil {
		t.fail(s, err)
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
		t.fail(s, err)
		return
	}
	healed = true
	t.log("#%d end of %s", s.number, fault.Name())
}

// fail reports a fault that could not be injected or healed, since the test then proves nothing.
func (t *injector) fail(s plannedFault, err error) {
	t.log("FAILED #%d %v", s.number, err)
	found := t.cluster.referee.blame(fmt.Errorf("a fault could not be injected or healed: #%d %w", s.number, err))
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed = append(t.failed, found...)
}

// violations must be called after all faults have ended.
func (t *injector) violations() []string { return t.failed }

// claim selects the member for a fault. It returns false if none is available.
func (t *injector) claim(s plannedFault) (member int, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	member = s.member
	if leader := int(t.seen.leader.Load()); s.leader && leader >= 0 {
		member = leader
	}
	if s.kind.needsNoProcess() {
		t.injected++
		return member, true
	}
	// Only one member at a time loses its disk, and a fault of all members needs all of them.
	losesSecondDisk := s.kind.scope == disk && t.lost
	needsBusyMember := s.kind.scope == everyone && len(t.busy) > 0
	if losesSecondDisk || needsBusyMember {
		t.skipped++
		return 0, false
	}
	if s.kind.scope == everyone {
		for i := range t.cluster.count {
			t.busy[i] = true
		}
		t.injected++
		return member, true
	}
	for range t.cluster.count {
		if !t.busy[member] {
			t.busy[member] = true
			t.lost = t.lost || s.kind.scope == disk
			t.injected++
			return member, true
		}
		member = (member + 1) % t.cluster.count
	}
	t.skipped++
	return 0, false
}

// release releases the members of a fault. If a member did not recover from a lost disk, no further
// disk may be lost, because then a majority might no longer have the data.
func (t *injector) release(s plannedFault, member int, healed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case s.kind.needsNoProcess():
	case s.kind.scope == everyone:
		clear(t.busy)
	default:
		delete(t.busy, member)
		if s.kind.scope == disk {
			t.lost = !healed
		}
	}
}

// hasFault reports whether a member's process has a fault now.
func (t *injector) hasFault(member int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.busy[member]
}

var errNotBack = overdueError("the node does not become a voter again")
