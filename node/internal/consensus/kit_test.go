package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	patience    = rafttest.Patience
	uncommitted = "never committed"
)

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	require.Eventually(t, ok, patience, 5*time.Millisecond, what)
}

// willingHost always stands for election, and ignores events.
type willingHost struct{}

func (willingHost) MayStand() bool                   { return true }
func (willingHost) LeaderFoundDown()                 {}
func (willingHost) ReplacesLateLeader()              {}
func (willingHost) GaveWay(uint64, time.Duration)    {}
func (willingHost) WaitedForProcessor(time.Duration) {}

type memoryStore struct{ *raft.InmemStore }

func newMemoryStore() memoryStore { return memoryStore{raft.NewInmemStore()} }

func (memoryStore) TestWrite() error { return nil }

func (s memoryStore) SetVote(term uint64, candidate []byte) error {
	return errors.Join(s.SetUint64([]byte(raftlog.KeyLastVoteTerm), term),
		s.Set([]byte(raftlog.KeyLastVoteCand), candidate))
}

// member runs a Raft with stores in memory, and a state machine that only collects its commands. It
// can be restarted.
type member struct {
	*Raft
	t       *testing.T
	cfg     Config
	address string
	wires   *rafttest.Wires
	journal *logtest.Log
	machine *raft.MockFSM
	// sendsNoProbes leaves elections to the library's timeouts.
	sendsNoProbes bool
	// down stops the member like a crash.
	down func()
}

func (m *member) up() {
	m.t.Helper()
	m.machine = &raft.MockFSM{}
	m.cfg.Machine = m.machine
	m.cfg.Link = rafttest.Link(m.t, m.address, "", nil)
	m.cfg.Link.Dialer = m.wires.Dialer(m.address)
	r, err := New(m.cfg)
	require.NoError(m.t, err)
	m.Raft = r
	ctx, stop := context.WithCancel(m.t.Context())
	var running sync.WaitGroup
	if !m.sendsNoProbes {
		running.Go(func() { r.Run(ctx) })
	}
	running.Go(func() { watchDiskWhileLeading(ctx, r, &running) })
	m.down = sync.OnceFunc(func() {
		stop()
		running.Wait()
		require.NoError(m.t, r.Close())
	})
	m.t.Cleanup(m.down)
}

func watchDiskWhileLeading(ctx context.Context, r *Raft, running *sync.WaitGroup) {
	for leads := false; ctx.Err() == nil; {
		term, end := context.WithCancel(ctx)
		if leads {
			running.Go(func() { r.GiveWayIfDiskHangs(term) })
		}
		select {
		case leads = <-r.LeaderCh():
		case <-ctx.Done():
		}
		end()
	}
}

func (m *member) propose(ctx context.Context, command string) error {
	outcome := make(chan error, 1)
	go func() { outcome <- m.Apply([]byte(command), 0).Error() }()
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (m *member) hasApplied(command string) bool {
	return slices.ContainsFunc(m.machine.Logs(), func(applied []byte) bool { return string(applied) == command })
}

type testCluster struct {
	t       *testing.T
	wires   *rafttest.Wires
	members []*member
}

func newCluster(t *testing.T, size int, options ...func(*member)) *testCluster {
	t.Helper()
	c := &testCluster{t: t, wires: rafttest.NewWires()}
	var first raft.Configuration
	for i := range size {
		m := &member{t: t, address: rafttest.Address(), wires: c.wires, journal: &logtest.Log{}}
		log := slog.New(slog.NewTextHandler(m.journal, &slog.HandlerOptions{Level: slog.LevelDebug}))
		m.cfg = Config{
			ID:               fmt.Sprint("n", i+1),
			Host:             willingHost{},
			Logger:           log,
			RaftLogger:       NewLogger(log, func() bool { return false }),
			Log:              newMemoryStore(),
			Stable:           newMemoryStore(),
			Snapshots:        raft.NewInmemSnapshotStore(),
			HeartbeatTimeout: rafttest.HeartbeatTimeout,
			ElectionTimeout:  rafttest.ElectionTimeout,
			LeaseTimeout:     rafttest.LeaseTimeout,
		}
		for _, option := range options {
			option(m)
		}
		m.up()
		c.members = append(c.members, m)
		first.Servers = append(first.Servers, raft.Server{
			ID:      raft.ServerID(m.cfg.ID),
			Address: raft.ServerAddress(m.address),
		})
	}
	require.NoError(t, c.members[0].BootstrapCluster(first).Error())
	return c
}

// withoutTimeouts leaves elections to the test, for a minute.
func withoutTimeouts(m *member) {
	m.cfg.HeartbeatTimeout, m.cfg.ElectionTimeout, m.cfg.LeaseTimeout = time.Minute, time.Minute, time.Minute/2
	m.sendsNoProbes = true
}

// stableLeader returns a cluster of three in which no timeout passes. Its first member leads until
// the test elects another one.
func stableLeader(t *testing.T) (*testCluster, *member) {
	t.Helper()
	c := newCluster(t, 3, func(m *member) {
		m.cfg.HeartbeatTimeout = time.Minute
		m.cfg.ElectionTimeout = time.Minute
		m.cfg.LeaseTimeout = time.Minute / 2
	})
	c.electNow(c.members[0])
	c.done("before")
	c.agree()
	return c, c.members[0]
}

func (c *testCluster) electNow(m *member) {
	c.t.Helper()
	m.trans.inject(c.t.Context(), &raft.TimeoutNowRequest{RPCHeader: stranger()})
	eventually(c.t, "it is not elected", func() bool { return m.State() == raft.Leader })
}

// others returns the members that run, apart from the given ones.
func (c *testCluster) others(but ...*member) []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool {
		return m.State() == raft.Shutdown || slices.Contains(but, m)
	})
}

// leader waits for a leader that has committed its whole log.
func (c *testCluster) leader(but ...*member) *member {
	c.t.Helper()
	candidates := c.others(but...)
	var i int
	eventually(c.t, "no leader", func() bool {
		i = slices.IndexFunc(candidates, func(m *member) bool {
			return m.State() == raft.Leader && m.CommitIndex() == m.LastIndex()
		})
		return i >= 0
	})
	return candidates[i]
}

// isolate disconnects a member from all others, or reconnects it.
func (c *testCluster) isolate(m *member, cut bool) {
	for _, other := range c.others(m) {
		c.wires.Set(m.address, other.address, cut)
		c.wires.Set(other.address, m.address, cut)
	}
}

// done proposes a command to the current leader until it is committed.
func (c *testCluster) done(command string) {
	c.t.Helper()
	eventually(c.t, command+" is not committed", func() bool {
		return c.leader().propose(c.t.Context(), command) == nil
	})
}

// agree waits until all members that run have applied the same commands.
func (c *testCluster) agree() {
	c.t.Helper()
	running := c.others()
	differs := func(m *member) bool {
		return !slices.EqualFunc(m.machine.Logs(), running[0].machine.Logs(), bytes.Equal)
	}
	eventually(c.t, "the states differ", func() bool { return !slices.ContainsFunc(running, differs) })
}
