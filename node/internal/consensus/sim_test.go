package consensus

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// The files sim_*_test.go simulate elections: the real library and this package run in virtual
// time, on a network and on disks in memory. A seed fixes the faults, but not the library's random
// timeouts, so a failure prints its trace.
//
// A pause holds a member's reads, writes and ticks. Unlike in a paused process, its other timers
// still fire.

var (
	histories = flag.Uint64("histories", 12, "number of random histories that the simulation of elections plays")
	traces    = flag.Bool("traces", false, "log the traces of passing histories too")
)

// simTimeout is the default heartbeat timeout.
const simTimeout = 500 * ms

func TestElectionsInAnyHistory(t *testing.T) {
	t.Parallel()
	for seed := range *histories {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			play(t, drawHistory(seed))
		})
	}
}

type simulation struct {
	t         *testing.T
	began     time.Time
	fabric    *rafttest.Fabric
	members   []*simMember
	byAddress map[string]*simMember
	phase     atomic.Pointer[phase]
	commands  atomic.Int64
	trace     *logtest.Log
	log       *slog.Logger
}

// phase records what has happened while the conditions stayed the same.
type phase struct {
	conditions

	previous     *phase
	began, ended time.Time
	finished     chan struct{}
	// samples has the state of the cluster at the start, and then every askEvery.
	samples []sample
	// candidates counts the members that have stood against a silent or slow leader.
	candidates atomic.Int32
	// transfers counts the leadership transfers of sealed members.
	transfers    atomic.Uint64
	largeEntries atomic.Int64

	mu sync.Mutex
	// decisions has the times at which each member got a decision in time.
	decisions [maxMembers][]time.Time
}

type sample struct {
	at time.Time
	// term is the highest that a member has stored. leader is the member with a session in that
	// term, or -1.
	term   uint64
	leader int
}

// play runs a history, and fails the test if the judge rejects one of its phases.
func play(t *testing.T, h history) {
	t.Helper()
	rafttest.Run(t, func(t *testing.T) {
		s := newSimulation(t, h.size)
		defer s.beginPhase(crash(everyone))
		for i, step := range h.steps {
			p := s.beginPhase(step.apply)
			for time.Since(p.began) < step.length {
				<-time.After(askEvery)
				p.samples = append(p.samples, s.sample())
			}
			p.ended = time.Now()
			t.Logf("longest wait %v of %v, %d new terms", p.longestWait(), p.allowedWait(), p.newTerms())
			err := errors.Join(checkApplied(s.applied()), checkPhase(p))
			if err == nil && i == len(h.steps)-1 && h.want != nil {
				err = h.want(p)
			}
			if err != nil {
				t.Fatalf("the judge objects: %v\n%s", err, s.trace)
			}
		}
		if *traces {
			t.Log(s.trace)
		}
	})
}

func newSimulation(t *testing.T, size int) *simulation {
	t.Helper()
	s := &simulation{t: t, began: time.Now(), byAddress: map[string]*simMember{}, trace: &logtest.Log{}}
	s.log = slog.New(slog.NewTextHandler(s.trace, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s.fabric = &rafttest.Fabric{
		Path: func(from, to string) rafttest.Path {
			return s.phase.Load().paths[s.byAddress[from].number][s.byAddress[to].number]
		},
		AwaitRunning: func(address string) { s.byAddress[address].awaitRunning() },
	}
	var first raft.Configuration
	for i := range size {
		address := rafttest.Address()
		m := &simMember{
			sim:    s,
			number: i,
			server: raft.Server{ID: raft.ServerID(fmt.Sprint("n", i)), Address: raft.ServerAddress(address)},
		}
		m.disk = &simDisk{memoryStore: newMemoryStore(), member: m, busy: make(chan struct{}, 1)}
		s.members = append(s.members, m)
		s.byAddress[address] = m
		first.Servers = append(first.Servers, m.server)
	}
	s.phase.Store(&phase{conditions: conditions{size: size}, finished: make(chan struct{})})
	s.beginPhase(repair)
	require.NoError(t, s.members[0].process.Load().BootstrapCluster(first).Error())
	eventually(t, "no first leader", func() bool { return s.sample().leader >= 0 })
	return s
}

func (s *simulation) beginPhase(apply change) *phase {
	previous := s.phase.Load()
	now := s.sample()
	p := &phase{
		conditions: previous.conditions,
		previous:   previous,
		began:      now.at,
		finished:   make(chan struct{}),
		samples:    []sample{now},
	}
	var roles []int
	for position := range s.members {
		roles = append(roles, (max(now.leader, 0)+position)%len(s.members))
	}
	p.transferTo = nil
	apply(&p.conditions, roles)
	fmt.Fprintf(s.trace, "%s %v\n", p.began.Format("04:05.000"), &p.conditions)
	s.phase.Store(p)
	close(previous.finished)
	var stopping sync.WaitGroup
	for _, m := range s.members {
		runs := m.process.Load() != nil
		switch crashed := m.machine().crashed; {
		case runs && crashed:
			stopping.Go(m.process.Swap(nil).kill)
		case !runs && !crashed:
			m.start()
		}
	}
	stopping.Wait()
	for _, i := range p.transferTo {
		leader := s.members[roles[0]].process.Load()
		leader.running.Go(func() {
			err := leader.TransferTo(s.members[i].server)
			leader.member.log().Info("transfer ended", "to", i, "error", err)
		})
	}
	return p
}

func (s *simulation) sample() sample {
	now := sample{at: time.Now(), leader: -1}
	for _, m := range s.members {
		term, _ := m.disk.GetUint64([]byte("CurrentTerm"))
		if term > now.term {
			now.term = term
			now.leader = -1
		}
		if term == now.term && m.sessionStart() != nil {
			now.leader = m.number
		}
	}
	return now
}

func (s *simulation) recordDecision(member int) {
	p := s.phase.Load()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.decisions[member] = append(p.decisions[member], time.Now())
}

// applied returns the commands that each process has applied, including those that have crashed.
func (s *simulation) applied() map[string][][]byte {
	commands := map[string][][]byte{}
	for _, m := range s.members {
		for i, machine := range m.machines {
			commands[fmt.Sprintf("process %d of %s", i+1, m.server.ID)] = machine.Logs()
		}
	}
	return commands
}
