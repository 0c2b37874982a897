package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

// checkPhase does not know which faults were injected. It knows which conditions are healthy, which
// members got decisions, and which one led.

const (
	// healthySync is the manual's limit.
	healthySync = 100 * ms
	// anyFaultsWait is how long a healthy majority may have to wait after any combination of
	// faults.
	anyFaultsWait = 15 * time.Second
	// memory is how long the members may still act on conditions that have ended.
	memory   = 5 * time.Second
	fewTerms = 8
)

func checkPhase(p *phase) error {
	return errors.Join(p.checkWaits(), p.checkReplacements(), p.checkTerms())
}

// checkApplied checks that no process has applied a command where another has applied a different
// one.
func checkApplied(commands map[string][][]byte) error {
	var longest string
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		for i := range min(len(commands[name]), len(commands[longest])) {
			if own, other := commands[name][i], commands[longest][i]; !bytes.Equal(own, other) {
				return fmt.Errorf("command %d is %.20q for %s, but %.20q for %s",
					i+1, bytes.TrimLeft(own, "\x00"), name, bytes.TrimLeft(other, "\x00"), longest)
			}
		}
		if len(commands[name]) > len(commands[longest]) {
			longest = name
		}
	}
	return nil
}

func TestJudgeFindsWhatOnlyACrashedProcessHasApplied(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		s := newSimulation(t, 3)
		defer s.beginPhase(crash(everyone))
		<-time.After(time.Second)
		s.beginPhase(crash(everyone))
		crashed := s.members[0].machines[0]
		s.beginPhase(repair)
		<-time.After(calmLength)
		require.NoError(t, checkApplied(s.applied()))

		crashed.Apply(&raft.Log{Data: []byte("never committed")})

		require.ErrorContains(t, checkApplied(s.applied()), `"never committed" for process 1 of n0`)
	})
}

// checkWaits checks that a majority gets decisions if a majority can write and reach each other.
func (p *phase) checkWaits() error {
	if waited := p.longestWait(); waited > p.allowedWait() {
		return fmt.Errorf("no majority got decisions for %v, where %v are allowed", waited, p.allowedWait())
	}
	return nil
}

// checkReplacements checks that a leader that serves a majority in time is not replaced.
func (p *phase) checkReplacements() error {
	for i, after := range p.samples[1:] {
		before := p.samples[i]
		if before.leader < 0 || after.leader == before.leader {
			continue
		}
		replaced := slices.ContainsFunc(p.samples[i+1:], func(s sample) bool {
			return s.leader >= 0 && s.term != before.term
		})
		if !replaced || len(p.servedInTimeBy(before.leader)) == 0 {
			continue
		}
		servedBefore := p.servesSameMajority(before.leader) && p.previous.newTerms() == 0
		ledSince := p.samples[slices.IndexFunc(p.samples, func(s sample) bool { return s.term == before.term })].at
		if servedBefore || before.at.Sub(ledSince) > memory {
			return fmt.Errorf("n%d served a majority in time, but was replaced at %s",
				before.leader, after.at.Format("04:05.000"))
		}
	}
	return nil
}

// checkTerms checks that a fault causes only a few elections, even if no election can cure it. It
// allows more for a sealed leader, which keeps transferring leadership and may get it back. It also
// allows more for each large entry that a path loses.
func (p *phase) checkTerms() error {
	if p.newTerms() > fewTerms+2*(p.transfers.Load()+p.largeEntriesAtRisk()) {
		return fmt.Errorf("%d new terms", p.newTerms())
	}
	return nil
}

func (p *phase) largeEntriesAtRisk() uint64 {
	for _, paths := range p.paths {
		if slices.ContainsFunc(paths[:], func(path rafttest.Path) bool { return path.LosesLarge }) {
			return uint64(faultLength / largeEvery)
		}
	}
	return 0
}

func (p *phase) newTerms() uint64 { return p.lastSample().term - p.samples[0].term }

func (p *phase) lastSample() sample { return p.samples[len(p.samples)-1] }

// longestWait returns the length of the longest time in which less than a majority of the members
// got a decision.
func (p *phase) longestWait() (longest time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, from := range append(slices.Concat(p.decisions[:]...), p.began) {
		var waits []time.Duration
		for _, times := range p.decisions[:p.size] {
			next := p.ended
			if i, _ := slices.BinarySearchFunc(times, from.Add(1), time.Time.Compare); i < len(times) {
				next = times[i]
			}
			waits = append(waits, next.Sub(from))
		}
		slices.Sort(waits)
		longest = max(longest, waits[p.size/2])
	}
	return longest
}

// allowedWait is short if a single member of a healthy cluster has become unhealthy.
func (p *phase) allowedWait() time.Duration {
	healthy := p.healthyMajorities()
	if len(healthy) == 0 {
		return forever
	}
	wasHealthy := len(p.previous.largestHealthy()) == p.size && p.previous.newTerms() == 0
	largest := p.largestHealthy()
	anySealed := slices.ContainsFunc(p.machines[:], func(m machine) bool { return m.sealed })
	if !wasHealthy || len(largest) < p.size-1 || anySealed {
		return anyFaultsWait
	}
	var sync time.Duration
	for _, i := range largest {
		sync = max(sync, p.machines[i].sync)
	}
	return p.timeToNotice() + 25*sync + 15*p.roundTrip()
}

// timeToNotice is longer if a member still works in part, because decisions can fail while probes
// succeed.
func (c *conditions) timeToNotice() time.Duration {
	worksInPart := func(p rafttest.Path) bool {
		lossy := p.Loss > 0 && p.Loss < 1
		return lossy || p.Firewall == rafttest.DropsNew || harmsStreams(p)
	}
	for i, paths := range c.paths {
		pauses := c.machines[i].pauses
		stutters := pauses.runs > 0 && pauses.paused > mildLimit.paused
		if stutters || slices.ContainsFunc(paths[:], worksInPart) {
			return 7 * time.Second
		}
	}
	return 2400 * ms
}

// servedInTimeBy returns the majorities that a leader would serve in time.
func (c *conditions) servedInTimeBy(leader int) [][]int {
	m := c.machines[leader]
	if m.sealed || m.pauses.paused+c.roundTrip() > mildLimit.paused {
		return nil
	}
	return slices.DeleteFunc(c.healthyMajorities(), func(members []int) bool {
		return !slices.Contains(members, leader)
	})
}

// servesSameMajority is false if the leader needs a member that has only just recovered.
func (p *phase) servesSameMajority(leader int) bool {
	for _, before := range p.previous.servedInTimeBy(leader) {
		if slices.ContainsFunc(p.servedInTimeBy(leader), func(now []int) bool { return slices.Equal(now, before) }) {
			return true
		}
	}
	return false
}

func (c *conditions) largestHealthy() (largest []int) {
	for _, members := range c.healthyMajorities() {
		if len(members) > len(largest) {
			largest = members
		}
	}
	return largest
}

// healthyMajorities returns each majority whose members can write and reach each other, and of
// which one can lead.
func (c *conditions) healthyMajorities() (majorities [][]int) {
	for g := range group(1 << c.size) {
		members := g.of([]int{0, 1, 2, 3, 4})
		unhealthy := func(i int) bool { return !c.isHealthy(i, members) }
		canLead := func(i int) bool { return !c.machines[i].sealed && c.leaderLoad.paused == 0 }
		allHealthy := !slices.ContainsFunc(members, unhealthy)
		if len(members) > c.size/2 && allHealthy && slices.ContainsFunc(members, canLead) {
			majorities = append(majorities, members)
		}
	}
	return majorities
}

func (c *conditions) isHealthy(i int, among []int) bool {
	m := c.machines[i]
	mildlyLimited := m.pauses.paused <= mildLimit.paused && m.pauses.runs >= mildLimit.runs
	runs := !m.crashed && (m.pauses.paused == 0 || mildlyLimited)
	cutOff := slices.ContainsFunc(among, func(j int) bool { return i != j && !isClear(c.paths[i][j]) })
	return runs && m.sync <= healthySync && !cutOff
}
