package pqcache

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqcache/pqcachetest"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/timetest"
)

const (
	xmss = leanxmss.XMSS
	vrf  = leanxmss.VRF
)

// cluster has members that share one state, in virtual time. The first one leads.
type cluster struct {
	*testing.T

	state    atomic.Pointer[fsmtest.State]
	requests atomic.Int64

	mu      sync.Mutex
	members []*member
}

type member struct {
	*Store

	cluster *cluster
	peer    node.Peer
	stop    func()
	// answer replaces the member's handlers, if it is set.
	answer atomic.Pointer[http.HandlerFunc]
}

func withCluster(t *testing.T, test func(*cluster)) {
	t.Helper()
	timetest.Run(t, func(t *testing.T) {
		c := &cluster{T: t}
		c.state.Store(newState())
		test(c)
	})
}

func newState() *fsmtest.State {
	state := fsmtest.New("c")
	state.RaiseFeatureLevel()
	return state
}

// join adds a voter with an empty folder. It replaces a member of the same name.
func (c *cluster) join(name string, changes ...func(*member, *Config)) *member {
	m := &member{cluster: c, peer: node.Peer{ID: name, Raft: name, Voter: true}}
	cfg := Config{Folder: filepath.Join(c.TempDir(), pqfile.CacheFolder), Node: m, Members: c}
	for _, change := range changes {
		change(m, &cfg)
	}
	m.Store = New(cfg)
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.members, func(old *member) bool { return old.peer.ID == name }); i >= 0 {
		c.members[i] = m
	} else {
		c.members = append(c.members, m)
	}
	return m
}

func (c *cluster) three(changes ...func(*member, *Config)) (leader, second, third *member) {
	return c.join("a", changes...).start(), c.join("b", changes...).start(), c.join("c", changes...).start()
}

func (m *member) start() *member {
	ctx, cancel := context.WithCancel(m.cluster.Context())
	var running sync.WaitGroup
	running.Go(func() { m.Run(ctx) })
	m.stop = func() { cancel(); running.Wait() }
	m.cluster.Cleanup(m.stop)
	return m
}

func (m *member) View() *fsm.View { return m.cluster.state.Load().View() }

func (m *member) Status() node.Status {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	s := node.Status{NodeID: m.peer.ID, IsLeader: m == m.cluster.members[0]}
	for _, other := range m.cluster.members {
		s.Peers = append(s.Peers, other.peer)
	}
	return s
}

func (m *member) answerWith(h http.HandlerFunc) { m.answer.Store(&h) }

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func (c *cluster) RoundTrip(r *http.Request) (*http.Response, error) {
	c.requests.Add(1)
	c.mu.Lock()
	m := c.members[slices.IndexFunc(c.members, func(m *member) bool { return m.peer.Raft == r.URL.Host })]
	c.mu.Unlock()
	handler := m.Handlers()[r.URL.Path]
	if answer := m.answer.Load(); answer != nil {
		handler = answer
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	if err := context.Cause(r.Context()); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

func (c *cluster) pass(d time.Duration) {
	require.NoError(c, sleep.For(c.Context(), d))
	synctest.Wait()
}

func (c *cluster) apply(commands ...*fsmpb.Command) {
	for _, cmd := range commands {
		c.state.Load().Must(cmd)
	}
}

// build stores a key as a builder does, through the given member.
func (m *member) build(number byte) pqcachetest.Key {
	k := pqcachetest.Small(number)
	m.cluster.apply(k.Import("")...)
	require.NoError(m.cluster, errors.Join(m.upload(k, xmss, k.Cache(xmss)), m.upload(k, vrf, k.Cache(vrf))))
	m.cluster.apply(k.StoreTrees())
	return k
}

func (m *member) row(k pqcachetest.Key) *fsmpb.PQKey { return m.View().PQKey(k.PublicKey[:]) }

func (m *member) upload(k pqcachetest.Key, tree leanxmss.Tree, content []byte) error {
	return m.Stage(m.row(k), k.Root(tree), tree, bytes.NewReader(content))
}

func (m *member) file(k pqcachetest.Key, tree leanxmss.Tree) string {
	return filepath.Join(m.cfg.Folder, pqfile.CacheName(k.Root(tree), tree))
}

func (m *member) requireHas(keys ...pqcachetest.Key) {
	m.cluster.Helper()
	for _, k := range keys {
		for _, tree := range []leanxmss.Tree{xmss, vrf} {
			content, err := os.ReadFile(m.file(k, tree))
			require.NoError(m.cluster, err)
			require.Equal(m.cluster, k.Cache(tree), content)
		}
	}
}

func (m *member) hasMajority(k pqcachetest.Key) bool {
	lacking, err := m.WithoutMajority(m.cluster.Context(), []*fsmpb.PQKey{m.row(k)})
	require.NoError(m.cluster, err)
	return len(lacking) == 0
}

func (m *member) damage(k pqcachetest.Key, tree leanxmss.Tree) {
	require.NoError(m.cluster, os.WriteFile(m.file(k, tree), flipped(k.Cache(tree)), 0o600))
}

func (m *member) staged() int {
	files, err := m.listStaged("", "")
	require.NoError(m.cluster, err)
	return len(files)
}

func flipped(content []byte) []byte {
	content[len(content)-1] ^= 0x80
	return content
}
