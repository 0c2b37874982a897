package node

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/pki"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestMemberNameComesFromItsID(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]string{
		"n1-0a0b0c0d": "n1", "ks-0-0a0b0c0d": "ks-0", "-0a0b0c0d": "", "n1": "", "n1-0a": "", "": "",
	} {
		require.Equal(t, want, NameOf(id), id)
	}
}

// configuration returns the Raft configuration that a member has.
func (m *member) configuration() Configuration {
	m.t.Helper()
	c, err := m.Configuration()
	require.NoError(m.t, err)
	return c
}

// Members are added and removed one by one. Changes based on an outdated configuration are
// rejected.
func TestMembersAreAddedAndRemovedOneByOne(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		l := c.leader()
		c.done("before")
		more := newMember(t, c.wires, "n4")
		more.up()
		c.members = append(c.members, more)
		old := l.configuration()
		require.Equal(t, 3, old.Voters())
		require.NoError(t, l.AddNonvoter(more.ID(), more.address, old.Index))
		for _, change := range []func() error{
			func() error { return l.AddNonvoter("n5-00000000", "127.0.0.1:1", old.Index) },
			func() error { return l.Promote(more.ID(), more.address, old.Index) },
			func() error { return l.Remove(more.ID(), old.Index) },
		} {
			err := change()
			require.ErrorContains(t, err, "configuration changed since")
			require.False(t, isAny(err, ErrNotLeader, ErrUnknownOutcome), "surely nothing happened")
		}
		learner, found := l.configuration().Find(more.ID())
		require.True(t, found)
		require.Equal(t, Member{ID: more.ID(), Address: more.address}, learner)
		require.Equal(t, "n4", learner.Name())
		c.agree()
		eventually(t, "it says that it does not vote", func() bool {
			i := slices.IndexFunc(more.Checks(), func(c Check) bool { return c.Name == "member" })
			check := more.Checks()[i]
			return !check.OK && check.Detail == "non-voting member of a cluster of 4"
		})
		require.NoError(t, l.Promote(more.ID(), more.address, l.configuration().Index))
		require.Equal(t, 4, l.configuration().Voters())
		require.NoError(t, l.Remove(more.ID(), l.configuration().Index))
		require.Equal(t, old.Members, l.configuration().Members)
		require.Equal(t, old.Members, func() Configuration {
			more := l.configuration()
			more.Members = append(more.Members, learner)
			return more.Without(learner.ID)
		}().Members)
		for _, m := range c.others(l, more) {
			require.ErrorIs(t, m.Remove("n9-00000000", 0), ErrNotLeader)
			require.ErrorIs(t, m.Remove("n9-00000000", l.configuration().Index), ErrNotLeader)
			require.Zero(t, m.configuration().Index)
		}
	})
}

// The configuration's index survives a snapshot and the truncation of the log.
func TestMembersIndexOfASnapshot(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newCluster(t, 1).members[0]
		eventually(t, "it leads", func() bool { return m.Status().IsLeader })
		index := m.configuration().Index
		require.Positive(t, index)
		require.NoError(t, m.raft.Snapshot().Error())
		m.down()
		m.up()
		eventually(t, "it leads", func() bool { return m.Status().IsLeader })
		require.Zero(t, m.replica.members.Load(), "the log behind the snapshot tells nothing")
		require.Equal(t, index, m.configuration().Index)
		require.NoError(t, m.AddNonvoter("n2-00000000", "127.0.0.1:1", index))
		require.Greater(t, m.configuration().Index, index)
		require.ErrorContains(t, m.AddNonvoter("n3-00000000", "127.0.0.1:2", index), "configuration changed since")
	})
}

// A leader transfers leadership only to members that can lead.
func TestTransferLeadership(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		l := c.leader()
		c.done("before")
		require.ErrorIs(t, l.TransferLeadership(t.Context(), func(string) bool { return false }), errNoCandidate)
		heir := c.others(l)[1]
		require.NoError(t, l.TransferLeadership(t.Context(), func(id string) bool { return id == heir.ID() }))
		require.Same(t, heir, c.leader(l))
		require.NoError(t, l.TransferLeadership(t.Context(), nil), "who does not lead has nothing to pass on")
	})
}

func TestClusterIDOfADataFolder(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newMember(t, rafttest.NewWires(), "n1")
		reopen := func() {
			if m.Node != nil {
				m.down()
			}
			m.open()
		}
		reopen()
		require.Empty(t, m.ClusterID())
		require.False(t, m.Joining())
		require.NoError(t, m.RecordJoined(), "nothing is known")
		require.NoFileExists(t, filepath.Join(m.cfg.DataDir, clusterFile))
		for _, bad := range []string{"", "x", "C0DE", "c0de\n"} {
			require.ErrorContains(t, m.RecordJoining(bad), "invalid cluster ID")
		}
		require.NoError(t, m.RecordJoining("c0de"))
		reopen()
		require.Equal(t, "c0de", m.ClusterID())
		require.True(t, m.Joining())
		require.NoError(t, m.folder.Stable.SetUint64([]byte(raftlog.KeyCurrentTerm), 1), "what a member has")
		require.NoError(t, m.RecordJoined())
		reopen()
		require.Equal(t, "c0de", m.ClusterID())
		require.False(t, m.Joining())
		require.NoError(t, m.RecordJoining("beef"))
		require.NoError(t, m.folder.Stable.SetUint64([]byte(raftlog.KeyCurrentTerm), 0))
		require.NoError(t, m.Bootstrap([]raft.Server{
			{ID: raft.ServerID(m.ID()), Address: raft.ServerAddress(m.address)},
		}))
		require.Empty(t, m.ClusterID(), "who founds joins nothing")
		m.Start()
		eventually(t, "the cluster has an ID", func() bool { return m.ClusterID() != "" })
		clusterID := m.ClusterID()
		require.NoError(t, m.RecordJoined())
		reopen()
		require.Equal(t, clusterID, m.ClusterID(), "before anything is applied")
		m.down()
		require.NoError(t, os.WriteFile(filepath.Join(m.cfg.DataDir, clusterFile), []byte("no\n"), 0o600))
		_, err := Open(m.cfg, m.listen())
		require.ErrorContains(t, err, "invalid cluster ID")
	})
}

// nameService simulates DNS records that change or do not exist yet.
type nameService struct {
	mu    sync.Mutex
	leads map[string]string
}

func (n *nameService) set(name, address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.leads[name] = address
}

func (n *nameService) dial(ctx context.Context, name string) (net.Conn, error) {
	n.mu.Lock()
	address, known := n.leads[name]
	n.mu.Unlock()
	if !known {
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return rafttest.Dial(ctx, address)
}

// Other members reconnect to a member whose host name has a new IP address.
func TestMemberWithANewAddressIsFound(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		n := &nameService{leads: map[string]string{}}
		c := &testCluster{t: t, wires: rafttest.NewWires()}
		var servers []raft.Server
		open := func(m *member) {
			name := m.cfg.Name + ".test:8300"
			k := rafttest.Link(t, rafttest.Address(), name, nil)
			k.Dialer = n.dial
			n.set(name, k.Addr().String())
			var err error
			m.Node, err = Open(m.cfg, k)
			require.NoError(t, err)
			m.Start()
			require.Equal(t, name, k.Advertised())
		}
		for _, name := range []string{"n1", "n2", "n3"} {
			m := newMember(t, c.wires, name)
			// the program at the old address never answers
			m.cfg.rpcTimeout = 2 * rafttest.HeartbeatTimeout
			open(m)
			c.members = append(c.members, m)
			servers = append(servers, raft.Server{
				ID:      raft.ServerID(m.ID()),
				Address: raft.ServerAddress(name + ".test:8300"),
			})
		}
		require.NoError(t, c.members[0].Bootstrap(servers))
		for range 3 { // also the leader
			m := c.leader()
			c.done("before-" + m.cfg.Name)
			before := n.leads[m.cfg.Name+".test:8300"]
			m.down()
			stale := rafttest.Listen(t, before) // another program uses the old address
			c.done("meanwhile-" + m.cfg.Name)
			open(m)
			require.NotEqual(t, before, n.leads[m.cfg.Name+".test:8300"])
			c.agree()
			require.NoError(t, stale.Close())
		}
	})
}

// certified creates certificates of a member.
func certified(t *testing.T, ca *pkitest.Authority, hosts []string, changes ...pkitest.Change) *pki.Source {
	t.Helper()
	s, err := pki.Open(pki.Config{Port: "raft", Files: ca.Write(t, t.TempDir(), hosts, changes...)})
	require.NoError(t, err)
	return s
}

// A cluster with TLS elects leaders and reconnects after partitions. Only members and configured
// founders can connect.
func TestClusterUnderTLS(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		ca := pkitest.NewAuthority(t, "Raft CA")
		var asked atomic.Bool
		c := newCluster(t, 3, func(m *member) {
			m.security = &link.Security{
				Certificates: certified(t, ca, []string{"127.0.0.1"}),
				Founders:     []string{"127.0.0.1:1"},
			}
			m.cfg.Checks = func() []Check {
				asked.Store(true)
				return []Check{{Name: "tls-raft", Detail: "expired", OK: false}}
			}
		})
		l := c.leader()
		checks := l.Checks()
		require.True(t, asked.Load())
		require.Equal(t, "tls-raft", checks[len(checks)-1].Name)
		for _, m := range c.members {
			eventually(t, "the cluster's members are let in", func() bool {
				have := m.link.Admitted()
				return len(have) == 4 && !slices.ContainsFunc(c.members, func(o *member) bool {
					return !slices.Contains(have, o.address)
				})
			})
		}
		require.NoError(t, l.raft.Barrier(patience).Error())
		l.down()
		l.up()
		eventually(t, "a leader is there again", func() bool {
			for _, m := range c.members {
				if m.Status().IsLeader {
					return true
				}
			}
			return false
		})
	})
}
