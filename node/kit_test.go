package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m)
}

const patience = rafttest.Patience

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	require.Eventually(t, ok, patience, 5*time.Millisecond, what)
}

// fakeSealer is usable unless a reason is set.
type fakeSealer struct{ reason atomic.Pointer[string] }

func (v *fakeSealer) seal(reason string) { v.reason.Store(&reason) }
func (v *fakeSealer) unseal()            { v.reason.Store(nil) }

func (v *fakeSealer) Usable(*fsm.View) (string, bool) {
	if r := v.reason.Load(); r != nil {
		return *r, false
	}
	return "", true
}

// member is a member of a test's cluster. Its node can be stopped and restarted.
type member struct {
	*Node
	t           *testing.T
	wires       *rafttest.Wires
	cfg         Config
	address     string
	sealer      *fakeSealer
	journal     *logtest.Log
	controllers []Controller
	// security is the TLS configuration of the Raft port, nil without TLS.
	security *link.Security
}

func newMember(t *testing.T, w *rafttest.Wires, name string) *member {
	t.Helper()
	m := &member{t: t, wires: w, sealer: &fakeSealer{}, journal: &logtest.Log{}, address: rafttest.Address()}
	m.cfg = Config{
		Name:             name,
		DataDir:          t.TempDir(),
		APIAdvertise:     "http://" + name + ".test",
		HeartbeatTimeout: rafttest.HeartbeatTimeout,
		ElectionTimeout:  rafttest.ElectionTimeout,
		LeaseTimeout:     rafttest.LeaseTimeout,
		TickInterval:     time.Hour,
		CommitTimeout:    10 * time.Second,
		Sealer:           m.sealer,
		Logger:           slog.New(slog.NewTextHandler(m.journal, nil)),
	}
	t.Cleanup(func() {
		if m.Node != nil {
			_ = m.Close()
		}
		if t.Failed() {
			t.Logf("%s:\n%s", name, m.journal.String())
		}
	})
	return m
}

func (m *member) listen() *link.Link {
	m.t.Helper()
	k := rafttest.Link(m.t, m.address, "", m.security)
	k.Dialer = m.wires.Dialer(m.address)
	return k
}

func (m *member) open() {
	m.t.Helper()
	n, err := Open(m.cfg, m.listen())
	require.NoError(m.t, err)
	m.Node = n
}

func (m *member) up() {
	m.t.Helper()
	m.open()
	m.Start(m.controllers...)
}

// down stops the node like a crash, without a leadership transfer.
func (m *member) down() {
	m.t.Helper()
	require.NoError(m.t, m.Close())
	m.Node = nil
}

type testCluster struct {
	t       *testing.T
	members []*member
	wires   *rafttest.Wires
}

func newCluster(t *testing.T, size int, options ...func(*member)) *testCluster {
	t.Helper()
	c := &testCluster{t: t, wires: rafttest.NewWires()}
	var servers []raft.Server
	for i := range size {
		m := newMember(t, c.wires, fmt.Sprintf("n%d", i+1))
		for _, o := range options {
			o(m)
		}
		m.up()
		c.members = append(c.members, m)
		servers = append(servers, raft.Server{ID: raft.ServerID(m.ID()), Address: raft.ServerAddress(m.address)})
	}
	require.NoError(t, c.members[0].Bootstrap(servers))
	return c
}

// leader waits for a running member with a leadership session.
func (c *testCluster) leader(but ...*member) *member {
	c.t.Helper()
	var leader *member
	eventually(c.t, "no leader", func() bool {
		for _, m := range c.others(but...) {
			if m.session.Load() != nil && m.raft.State() == raft.Leader {
				leader = m
				return true
			}
		}
		return false
	})
	return leader
}

func (c *testCluster) others(but ...*member) []*member {
	var list []*member
members:
	for _, m := range c.members {
		for _, b := range but {
			if m == b {
				continue members
			}
		}
		if m.Node != nil {
			list = append(list, m)
		}
	}
	return list
}

// isolate disconnects a member from all others, or reconnects it.
func (c *testCluster) isolate(m *member, cut bool) {
	for _, o := range c.members {
		if o != m {
			c.wires.Set(m.address, o.address, cut)
			c.wires.Set(o.address, m.address, cut)
		}
	}
}

// agree waits until all running members have the same state.
func (c *testCluster) agree() {
	c.t.Helper()
	eventually(c.t, "the states differ", func() bool {
		up := c.others()
		for _, m := range up {
			if m.View().Hash() != up[0].View().Hash() {
				return false
			}
		}
		return true
	})
}

// write returns a command whose effect is visible in the state; see knows.
func write(id string) *fsmpb.Command {
	return fsmpb.NewCommand(&fsmpb.SetMember{
		Member: &fsmpb.Member{NodeId: id, RaftAddress: "127.0.0.1:1"},
	})
}

// done proposes a write to the current leader until it is committed.
func (c *testCluster) done(id string) {
	c.t.Helper()
	eventually(c.t, "write "+id, func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		_, err := c.leader().Propose(ctx, write(id))
		return err == nil
	})
}

func isAny(err error, targets ...error) bool {
	for _, target := range targets {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

func logTo(j *logtest.Log) *slog.Logger { return slog.New(slog.NewTextHandler(j, nil)) }
