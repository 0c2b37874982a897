package node

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// freshness runs a [Freshness] until the node closes, and serves it at the path.
func (m *member) freshness(path string) *Freshness {
	f := NewFreshness(m.Node)
	mux := http.NewServeMux()
	mux.Handle(FreshnessPath, f)
	server := &http.Server{Handler: mux}
	var running sync.WaitGroup
	running.Go(func() { _ = server.Serve(f.node.link.PeerListener()) })
	running.Go(func() { f.Run(f.node.ctx) })
	m.t.Cleanup(func() {
		_ = f.node.Close()
		_ = server.Close()
		running.Wait()
	})
	return f
}

// current waits until all members know that their state is current.
func (c *testCluster) current() map[*member]*Freshness {
	all := make(map[*member]*Freshness)
	for _, m := range c.members {
		all[m] = m.freshness(FreshnessPath)
	}
	for _, f := range all {
		eventually(c.t, "the state is current", f.wasCurrent.Load)
	}
	return all
}

func TestQuorumStaysCurrentThroughAnElection(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		all := c.current()
		old := c.leader()
		c.isolate(old, true)
		others := c.others(old)
		require.Never(t, func() bool {
			return !all[others[0]].Current() || !all[others[1]].Current()
		}, 2*maxStaleness, 20*time.Millisecond)
		require.False(t, all[old].Current())
		require.True(t, all[old].WasCurrent())
	})
}

func TestLeaderContactDoesNotMakeANodeCurrent(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		all := c.current()
		m := c.others(c.leader())[0]
		requireCurrentOnlyWith := func(f *Freshness, id string) {
			for began := time.Now(); f.learnProgress(t.Context()) != nil; <-time.After(time.Millisecond) {
				require.Less(t, time.Since(began), patience)
			}
			require.True(t, !f.Current() || m.View().Member(id) != nil, "current without the change %s", id)
			eventually(t, "the state is current", f.Current)
		}

		c.isolate(m, true)
		c.done("while-cut-off")
		eventually(t, "the trust ends", func() bool { return !all[m].Current() })
		c.isolate(m, false)
		requireCurrentOnlyWith(all[m], "while-cut-off")

		// A follower learns of a commit only with the leader's next message.
		c.done("just-now")
		started := NewFreshness(m.Node)
		require.False(t, started.WasCurrent())
		requireCurrentOnlyWith(started, "just-now")
	})
}

func TestLeadersTokenIsKnownAtOnce(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		all := c.current()
		hash := sha256.Sum256([]byte("secret"))
		create := &fsmpb.CreateToken{Token: &fsmpb.Token{
			Id: hex.EncodeToString(hash[:8]), Name: "new", Role: "viewer", Sha256: hash[:],
		}}
		_, err := c.leader().Propose(t.Context(), fsmpb.NewCommand(create))
		require.NoError(t, err)
		for _, f := range all {
			token, err := f.LeadersToken(t.Context(), hash)
			require.NoError(t, err)
			require.Equal(t, "new", token.GetName())
			token, err = f.LeadersToken(t.Context(), sha256.Sum256(nil))
			require.NoError(t, err)
			require.Nil(t, token)
		}
		m := c.others(c.leader())[0]
		c.isolate(m, true)
		_, err = all[m].LeadersToken(t.Context(), hash)
		require.Error(t, err)
	})
}

func TestNodeIsCurrentWithASealedLeader(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		newCluster(t, 3, func(m *member) { m.sealer.seal("no key") }).current()
	})
}
