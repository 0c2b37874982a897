package membership

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// withOutsider returns three members of a cluster, followed by a node outside their series.
func withOutsider(t *testing.T) []*testNode {
	t.Helper()
	list := testNodes(t, "n1", "n2", "n3", "west")
	for _, p := range list {
		p.peers = p.peers[:3]
	}
	bootstrapAll(t, list[:3])
	return list
}

// bootstrapAll starts all nodes and waits until all are members.
func bootstrapAll(t *testing.T, list []*testNode) {
	t.Helper()
	for _, p := range list {
		p.up()
	}
	for _, p := range list {
		eventually(t, "all APIs are known on "+p.name, func() bool { return len(apiURLsOf(p)) == len(list) })
		eventually(t, p.name+" remembers its cluster", func() bool {
			_, err := os.Stat(filepath.Join(p.folder, "cluster"))
			return err == nil
		})
	}
}

// wipe restarts the node with an empty disk.
func (p *testNode) wipe() {
	p.t.Helper()
	if p.node != nil {
		p.down()
	}
	require.NoError(p.t, os.RemoveAll(p.folder))
	p.up()
}

func (p *testNode) configuration() node.Configuration {
	p.t.Helper()
	c, err := p.node.Configuration()
	require.NoError(p.t, err)
	return c
}

// voters returns the IDs of the voters in this node's configuration.
func (p *testNode) voters() (ids []string) {
	for _, m := range p.configuration().Members {
		if m.Voter {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func idsOf(list ...*testNode) (ids []string) {
	for _, p := range list {
		ids = append(ids, p.node.ID())
	}
	slices.Sort(ids)
	return ids
}

// requireMembers waits until exactly these are voters, have records and are ready.
func requireMembers(t *testing.T, list ...*testNode) {
	t.Helper()
	want := idsOf(list...)
	for _, p := range list {
		eventually(t, "voters on "+p.name, func() bool { return slices.Equal(want, p.voters()) })
		eventually(t, "records on "+p.name, func() bool {
			var have []string
			for m := range p.node.View().Members() {
				have = append(have, m.GetNodeId())
			}
			slices.Sort(have)
			return slices.Equal(want, have)
		})
		eventually(t, p.name+" is ready", func() bool { return p.report.Check().OK })
		require.False(t, p.node.Joining())
		require.Equal(t, list[0].node.View().Meta().GetClusterId(), p.node.View().Meta().GetClusterId())
	}
}

// requireWaits waits until the node's readiness check contains the text.
func requireWaits(t *testing.T, p *testNode, text string) {
	t.Helper()
	require.Eventually(t, func() bool {
		c := p.report.Check()
		return !c.OK && strings.Contains(c.Detail, text)
	}, patience, 5*time.Millisecond, "%s: expected %q, got %v", p.name, text, p.report)
}

// String implements fmt.Stringer, late enough for a message of a test.
func (r *Report) String() string { return fmt.Sprint(r.Check()) }

// startWriters writes until stop, which fails the test if writes no longer succeed.
func startWriters(t *testing.T, list []*testNode) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var done atomic.Int64
	var nodes []*node.Node
	for _, p := range list {
		nodes = append(nodes, p.node)
	}
	running.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			n := nodes[i%len(nodes)]
			groupCtx, end := context.WithTimeout(ctx, time.Second)
			_, err := n.Propose(groupCtx, fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 1}))
			end()
			if err == nil {
				done.Add(1)
			}
			_ = sleep.For(ctx, 50*time.Millisecond) // Virtual time advances only during a pause.
		}
	})
	eventually(t, "the first write", func() bool { return done.Load() > 0 })
	return func() {
		before := done.Load()
		eventually(t, "further writes", func() bool { return done.Load() > before+10 })
		cancel()
		running.Wait()
	}
}

// fakeScale is a StatefulSet with the pods n1, n2 and so on.
type fakeScale struct {
	replicas atomic.Int64
	unknown  atomic.Bool
}

func (f *fakeScale) Ordinal(name string) (int, bool) {
	_, i, ok := splitOrdinal(name)
	return i - 1, ok && i > 0
}

var errUnknown = errors.New("the number of replicas is not known")

func (f *fakeScale) Wanted(context.Context) (int, error) {
	if f.unknown.Load() {
		return 0, errUnknown
	}
	return int(f.replicas.Load()), nil
}

func (f *fakeScale) Confirmed(ctx context.Context) (int, error) { return f.Wanted(ctx) }

// reserveReplicas reserves a series of nodes on separate hosts and with TLS. The first are initial
// members.
func reserveReplicas(t *testing.T, initialMembers, all int) ([]*testNode, *fakeScale) {
	t.Helper()
	var hosts, names []string
	for i := range all {
		hosts = append(hosts, fmt.Sprintf("127.0.40.%d", i+1))
		names = append(names, fmt.Sprintf("n%d", i+1))
	}
	ca := pkitest.NewAuthority(t, "Raft CA")
	list := testNodesAt(t, hosts, names...)
	scale := &fakeScale{}
	scale.replicas.Store(int64(initialMembers))
	addresses := rafttest.Addresses(hosts...)
	var peers []string
	for i, p := range list {
		p.address = addresses[i]
		if i < initialMembers {
			peers = append(peers, p.name+"="+p.address)
		}
	}
	known, err := ParsePeers(peers)
	require.NoError(t, err)
	for i, p := range list {
		p.peers = peers
		p.scale = scale
		p.security = &link.Security{
			Certificates: certificates(t, ca, hosts[i]),
			AllowHost:    PatternOf(known).MatchesHost,
		}
		for _, f := range known {
			p.security.Founders = append(p.security.Founders, f.Raft)
		}
	}
	return list, scale
}
