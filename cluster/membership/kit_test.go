package membership

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/pki"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/nodetest"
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

// never is like require.Never, whose last check can still run after it has returned.
func never(t *testing.T, happens func() bool, period, interval time.Duration) {
	t.Helper()
	for end := time.Now().Add(period); time.Now().Before(end); <-time.After(interval) {
		require.False(t, happens())
	}
}

// testNode is a name, address and folder with which nodes can be started and stopped.
type testNode struct {
	t               *testing.T
	name            string
	address         string
	folder          string
	api             string
	depositSettings string
	peers           []string
	invited         bool
	scale           Scale
	report          *Report
	journal         *logtest.Log
	// security is nil without TLS.
	security  *link.Security
	objection error
	// advertised is empty if the node advertises its address.
	advertised string
	// route returns the address at which a connection to an address arrives. It may be nil.
	route func(address string) string
	// wires is nil unless the test cuts connections.
	wires  *rafttest.Wires
	sealer testSealer

	node    *node.Node
	cluster *Cluster
	link    *link.Link
	stop    context.CancelFunc
	done    chan error
}

type testSealer struct{ sealed atomic.Bool }

func (s *testSealer) Usable(*fsm.View) (string, bool) { return "no key", !s.sealed.Load() }

// testNodes reserves an address for each name.
func testNodes(t *testing.T, names ...string) []*testNode {
	t.Helper()
	return testNodesAt(t, slices.Repeat([]string{"127.0.0.1"}, len(names)), names...)
}

// testNodesAt takes a host for each name.
func testNodesAt(t *testing.T, hosts []string, names ...string) []*testNode {
	t.Helper()
	var list []*testNode
	var peers []string
	for i, name := range names {
		address := rafttest.Addresses(hosts[i])[0]
		p := &testNode{
			t:       t,
			name:    name,
			address: address,
			folder:  t.TempDir(),
			api:     "http://" + name + ".test:80",
			journal: &logtest.Log{},
			report:  new(Report),
		}
		peers = append(peers, name+"="+p.address)
		list = append(list, p)
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("%s:\n%s", p.name, p.journal)
			}
		})
	}
	for _, p := range list {
		p.peers = peers
	}
	return list
}

func certificates(t *testing.T, ca *pkitest.Authority, hosts ...string) *pki.Source {
	t.Helper()
	s, err := pki.Open(pki.Config{Port: "raft", Files: ca.Write(t, t.TempDir(), hosts), Mutual: true})
	require.NoError(t, err)
	return s
}

// open opens the node without starting it.
func (p *testNode) open() {
	p.t.Helper()
	p.link = rafttest.Link(p.t, p.address, p.advertised, p.security)
	if route := p.route; route != nil {
		dial := p.link.Dialer
		p.link.Dialer = func(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, route(address)) }
	}
	if p.wires != nil {
		p.link.Dialer = p.wires.Dialer(p.address)
	}
	log := slog.New(slog.NewTextHandler(p.journal, &slog.HandlerOptions{Level: slog.LevelDebug}))
	p.node = nodetest.OpenOn(p.t, p.link, node.Config{
		Name: p.name, DataDir: p.folder, APIAdvertise: p.api, Logger: log, Sealer: &p.sealer,
	}).Node
	p.t.Cleanup(func() {
		if p.node != nil {
			_ = p.leave()
		}
	})
}

func (p *testNode) config() Config {
	p.t.Helper()
	initialMembers, err := ParsePeers(p.peers)
	require.NoError(p.t, err)
	return Config{
		Node:      p.node,
		Link:      p.link,
		API:       p.api,
		Terms:     p.depositSettings,
		Founders:  initialMembers,
		Invited:   p.invited,
		Scale:     p.scale,
		Report:    p.report,
		Objection: func() error { return p.objection },
		Logger:    slog.New(slog.NewTextHandler(p.journal, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
}

func (p *testNode) up() {
	p.t.Helper()
	p.open()
	p.start()
}

func (p *testNode) start(controllers ...node.Controller) {
	p.t.Helper()
	p.cluster = New(p.config())
	p.node.Start(controllers...)
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	p.done = make(chan error, 1)
	go func() { p.done <- p.cluster.Run(ctx) }()
}

// stopMembership stops the membership tasks; the node keeps running.
func (p *testNode) stopMembership() {
	p.t.Helper()
	p.stop()
	require.NoError(p.t, <-p.done)
	p.stop = nil
}

func (p *testNode) leave() error {
	var err error
	if p.stop != nil {
		p.stop()
		err = <-p.done
	}
	if e := p.node.Close(); err == nil {
		err = e
	}
	p.node = nil
	p.stop = nil
	return err
}

func (p *testNode) down() {
	p.t.Helper()
	require.NoError(p.t, p.leave())
}

func leader(t *testing.T, list ...*testNode) *testNode {
	t.Helper()
	var found *testNode
	eventually(t, "no leader", func() bool {
		for _, p := range list {
			if p.node != nil && p.node.Status().IsLeader {
				found = p
				return true
			}
		}
		return false
	})
	return found
}
