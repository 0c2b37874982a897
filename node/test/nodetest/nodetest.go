// Package nodetest opens real nodes for the tests of other packages.
package nodetest

import (
	"cmp"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// Member is an open node with its link, and with its entry for [node.Node.Bootstrap].
type Member struct {
	*node.Node

	Link   *link.Link
	Server raft.Server
}

// Open is [OpenOn] with a link on a loopback port, for tests in real time.
func Open(tb testing.TB, cfg node.Config) Member {
	tb.Helper()
	l, err := link.Listen(tb.Context(), "127.0.0.1:0", "")
	require.NoError(tb, err)
	return OpenOn(tb, l, cfg)
}

// OpenOn opens a node without starting it, and closes it when the test ends. Unless cfg says
// otherwise, the node is named n1, has an empty folder and the timeouts of rafttest, and is never
// sealed.
func OpenOn(tb testing.TB, l *link.Link, cfg node.Config) Member {
	tb.Helper()
	cfg.Name = cmp.Or(cfg.Name, "n1")
	cfg.APIAdvertise = cmp.Or(cfg.APIAdvertise, "http://"+cfg.Name+".test")
	cfg.HeartbeatTimeout = cmp.Or(cfg.HeartbeatTimeout, rafttest.HeartbeatTimeout)
	if cfg.DataDir == "" {
		cfg.DataDir = tb.TempDir()
	}
	if cfg.Sealer == nil {
		cfg.Sealer = unsealed{}
	}
	n, err := node.Open(cfg, l)
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, n.Close()) })
	return Member{
		Node:   n,
		Link:   l,
		Server: raft.Server{ID: raft.ServerID(n.ID()), Address: raft.ServerAddress(l.Advertised())},
	}
}

type unsealed struct{}

func (unsealed) Usable(*fsm.View) (string, bool) { return "", true }
