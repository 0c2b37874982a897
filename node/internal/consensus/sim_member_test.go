package consensus

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

const (
	// askEvery is how often each member asks for a decision, and askTimeout is how long it waits
	// for one, as the signer does.
	askEvery   = 250 * ms
	askTimeout = 2 * time.Second
	// sessionCommits is the number of entries that a node commits in a row before it works as the
	// leader.
	sessionCommits = 3
	// The first command of a phase has largeEntry bytes, as an import of keys has, and so does one
	// in every largeEvery.
	largeEntry = 48 << 10
	largeEvery = 10 * time.Second
)

// simMember is a machine in the simulation. Its disk outlasts its processes.
type simMember struct {
	willingHost

	sim     *simulation
	number  int
	server  raft.Server
	disk    *simDisk
	process atomic.Pointer[simProcess]
	// machines has the state machine of each process that has run here.
	machines []*raft.MockFSM
}

// simProcess does with a [Raft] what package node and the signer do.
type simProcess struct {
	*Raft

	member *simMember
	link   *link.Link
	// session is the start of the leadership session, or nil.
	session atomic.Pointer[time.Time]
	// proposals carries the channels on which the outcomes are expected.
	proposals chan chan<- bool
	running   sync.WaitGroup
	kill      func()
}

func (m *simMember) machine() machine { return m.sim.phase.Load().machines[m.number] }

func (m *simMember) MayStand() bool                   { return !m.machine().sealed }
func (m *simMember) ReplacesLateLeader()              { m.sim.phase.Load().candidates.Add(1) }
func (m *simMember) WaitedForProcessor(time.Duration) { m.awaitRunning() }

// await blocks until left returns no time, or the member has crashed. It asks again whenever the
// conditions change.
func (m *simMember) await(left func(*phase) time.Duration) {
	for {
		p := m.sim.phase.Load()
		wait := left(p)
		if wait <= 0 || p.machines[m.number].crashed {
			return
		}
		select {
		case <-time.After(wait):
		case <-p.finished:
		}
	}
}

func (m *simMember) awaitRunning() {
	m.await(func(p *phase) time.Duration {
		// The members must not all pause at the same time.
		offset := time.Duration(m.number) * 370 * ms
		left := p.machines[m.number].pauses.pausedFor(time.Since(m.sim.began) + offset)
		if since := m.sessionStart(); since != nil {
			left = max(left, p.leaderLoad.pausedFor(time.Since(*since)))
		}
		return left
	})
}

func (m *simMember) sessionStart() *time.Time {
	if p := m.process.Load(); p != nil {
		return p.session.Load()
	}
	return nil
}

func (m *simMember) start() {
	t := m.sim.t
	address := string(m.server.Address)
	p := &simProcess{
		member:    m,
		link:      rafttest.Link(t, address, "", nil),
		proposals: make(chan chan<- bool),
	}
	p.link.Dialer = m.sim.fabric.Dialer(address)
	applied := &raft.MockFSM{}
	m.machines = append(m.machines, applied)
	var err error
	p.Raft, err = New(Config{
		ID: string(m.server.ID), Link: p.link, Host: m, Logger: m.log(), RaftLogger: hclog.NewNullLogger(),
		Machine: applied, Log: m.disk, Stable: m.disk, Snapshots: raft.NewInmemSnapshotStore(),
		HeartbeatTimeout: simTimeout, ElectionTimeout: simTimeout, LeaseTimeout: simTimeout,
	})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	for _, work := range []func(context.Context){
		p.Run, p.followLeadership, p.coalesce, p.serveDecisions, p.keepAsking,
	} {
		p.running.Go(func() { work(ctx) })
	}
	p.kill = func() {
		stop()
		_ = p.link.Close()
		p.running.Wait()
		require.NoError(t, p.Close())
	}
	m.process.Store(p)
}

func (m *simMember) log() *slog.Logger { return m.sim.log.With("node", m.server.ID) }

func (p *simProcess) followLeadership(ctx context.Context) {
	for leads := false; ctx.Err() == nil; {
		leadership, end := context.WithCancel(ctx)
		var working sync.WaitGroup
		if leads {
			working.Go(func() { p.lead(leadership) })
			working.Go(func() {
				p.GiveWayIfDiskHangs(leadership)
				end()
			})
		}
		select {
		case leads = <-p.LeaderCh():
		case <-ctx.Done():
		}
		end()
		working.Wait()
	}
}

func (p *simProcess) lead(ctx context.Context) {
	p.member.log().Info("elected", "term", p.CurrentTerm())
	defer p.member.log().Info("leadership ended")
	defer p.session.Store(nil)
	for ; ctx.Err() == nil; _ = sleep.For(ctx, simTimeout) {
		if p.member.machine().sealed {
			p.session.Store(nil)
			p.transfer(ctx)
		} else if p.session.Load() == nil {
			p.beginSession(ctx)
		}
	}
}

func (p *simProcess) beginSession(ctx context.Context) {
	for range sessionCommits {
		if ctx.Err() != nil || p.Barrier(0).Error() != nil {
			return
		}
	}
	p.session.Store(new(time.Now()))
}

func (p *simProcess) transfer(ctx context.Context) {
	if p.Barrier(0).Error() != nil {
		return
	}
	servers := p.Servers()
	for _, s := range slices.Concat(servers[p.member.number+1:], servers[:p.member.number]) {
		if ctx.Err() == nil && p.AnswersHeartbeats(s.ID) && p.TransferTo(s) == nil {
			p.member.sim.phase.Load().transfers.Add(1)
			return
		}
	}
}

func (p *simProcess) decide(ctx context.Context) bool {
	defer p.member.awaitRunning()
	outcome := make(chan bool, 1)
	select {
	case p.proposals <- outcome:
		return <-outcome
	case <-ctx.Done():
		return false
	}
}

// coalesce passes one entry at a time to Raft, as a node does. Otherwise the library's loop would
// choose at random between storing new entries and committing earlier ones, which can delay a
// commit by many syncs.
func (p *simProcess) coalesce(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case first := <-p.proposals:
			batch := append(p.waitingProposals(), first)
			decided := p.session.Load() != nil && p.Apply(p.member.sim.nextCommand(), askTimeout).Error() == nil
			for _, outcome := range batch {
				outcome <- decided
			}
		}
	}
}

func (p *simProcess) waitingProposals() (waiting []chan<- bool) {
	for {
		select {
		case outcome := <-p.proposals:
			waiting = append(waiting, outcome)
		default:
			return waiting
		}
	}
}

func (s *simulation) nextCommand() []byte {
	var padding []byte
	p := s.phase.Load()
	if due := int64(time.Since(p.began)/largeEvery) + 1; p.largeEntries.Swap(due) < due {
		padding = make([]byte, largeEntry)
	}
	return fmt.Append(padding, s.commands.Add(1))
}

func (p *simProcess) serveDecisions(ctx context.Context) {
	for {
		conn, err := p.link.PeerListener().Accept()
		if err != nil {
			return
		}
		p.running.Go(func() {
			defer conn.Close()
			if p.decide(ctx) {
				_, _ = conn.Write([]byte{1})
			}
		})
	}
}

func (p *simProcess) keepAsking(ctx context.Context) {
	for sleep.For(ctx, askEvery) == nil {
		p.member.awaitRunning()
		p.SetUnfit(p.member.machine().sealed)
		p.running.Go(func() {
			began := time.Now()
			if p.getDecision(ctx) && time.Since(began) <= askTimeout {
				p.member.sim.recordDecision(p.member.number)
			}
		})
	}
}

func (p *simProcess) getDecision(ctx context.Context) bool {
	leader, _ := p.LeaderWithID()
	if leader == "" || leader == p.member.server.Address {
		return p.decide(ctx)
	}
	conn, err := p.link.Dial(ctx, string(leader))
	return err == nil && awaitDecision(conn)
}

func awaitDecision(conn net.Conn) bool {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(askTimeout))
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err == nil
}

// simDisk makes one sync at a time, and as many for each write as the real stores do.
type simDisk struct {
	memoryStore

	member *simMember
	busy   chan struct{}
}

func (d *simDisk) sync(times int) {
	d.busy <- struct{}{}
	defer func() { <-d.busy }()
	for range times {
		began := time.Now()
		d.member.await(func(p *phase) time.Duration { return p.machines[d.member.number].sync - time.Since(began) })
		d.member.awaitRunning()
	}
}

func (d *simDisk) TestWrite() error {
	d.sync(1)
	return nil
}

func (d *simDisk) StoreLogs(logs []*raft.Log) error {
	d.sync(1)
	return d.memoryStore.StoreLogs(logs)
}

func (d *simDisk) DeleteRange(from, to uint64) error {
	d.sync(2)
	return d.memoryStore.DeleteRange(from, to)
}

func (d *simDisk) Set(name, value []byte) error {
	d.sync(stableSyncs)
	return d.memoryStore.Set(name, value)
}

func (d *simDisk) SetUint64(name []byte, value uint64) error {
	d.member.log().Info("storing", string(name), value)
	d.sync(stableSyncs)
	return d.memoryStore.SetUint64(name, value)
}

func (d *simDisk) SetVote(term uint64, candidate []byte) error {
	d.member.log().Info("voting", "term", term, "for", string(candidate))
	d.sync(stableSyncs)
	return d.memoryStore.SetVote(term, candidate)
}
