// Package factstest builds facts for tests, without a server.
package factstest

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

// Epoch is the length of an epoch.
const Epoch = 384 * time.Second

// Cluster is a state in which the pod ns/files has one keystore of the pool default.
type Cluster struct {
	*fsmtest.State

	keys byte
}

// New returns a cluster on which no check finds anything.
func New() *Cluster {
	c := &Cluster{State: fsmtest.New("c")}
	c.Clock = func() int64 { return time.Now().UnixMilli() }
	c.RaiseFeatureLevel()
	c.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("k")}))
	c.ImportKey()
	c.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: Pod("ns", "files"), Keys: 1}))
	return c
}

// Pod returns a pod whose UID follows from its name.
func Pod(namespace, name string) *fsmpb.Pod {
	return &fsmpb.Pod{Namespace: namespace, Name: name, Uid: namespace + "-" + name}
}

// ImportKey adds the free key of an active validator to the pool default.
func (c *Cluster) ImportKey() (pubkey []byte) {
	c.keys++
	pubkey = bytes.Repeat([]byte{c.keys}, fsm.PubkeyLength)
	key := &fsmpb.ImportedKey{Pubkey: pubkey, Sealed: []byte{0, 0, 0, 1, 1}}
	c.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{key}}))
	c.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{{Pubkey: pubkey, Status: "active_ongoing", Index: uint64(c.keys)}},
	}))
	c.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: pubkey,
		Fence:  c.View().Key(pubkey).GetFence(),
		Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	return pubkey
}

// Facts returns the facts of the present state in epoch 100. The members are a, b and c, and a
// leads. They send the given reports in that order, or else empty ones.
func (c *Cluster) Facts(reports ...facts.Report) *facts.Facts {
	now := time.Now()
	f := &facts.Facts{
		Settings: facts.Settings{Genesis: now.Add(-100 * Epoch), Epoch: Epoch},
		Scan:     facts.ScanState(c.View(), nil, watcher.Finality{}, now),
		At:       now,
		View:     c.View(),
		Status:   node.Status{NodeID: "a", LeaderID: "a", ElectedID: "a"},
		Cluster:  wire.ClusterFigures{Leader: "a"},
		Reports:  make(map[string]facts.MemberReport),
	}
	for i, id := range []string{"a", "b", "c"} {
		var r facts.Report
		if i < len(reports) {
			r = reports[i]
		}
		r.ID = id
		f.Reports[id] = facts.MemberReport{Report: r}
		f.Cluster.Members = append(f.Cluster.Members, wire.MemberFigures{ID: id, Name: id, Voter: true})
	}
	f.Refusals = facts.MergeRefusals(f)
	return f
}

// ViewerOfNamespace returns a viewer who is limited to one namespace.
func ViewerOfNamespace(namespace string) *access.Caller {
	return &access.Caller{Role: access.RoleViewer, Namespaces: []string{namespace}}
}

// ViewerOfPool returns a viewer who is limited to one pool.
func (c *Cluster) ViewerOfPool(t testing.TB, pool string) *access.Caller {
	t.Helper()
	return c.admit(t, &fsmpb.Token{Role: string(access.RoleViewer), Pools: []string{pool}})
}

// TokenOfPod returns a caller that is limited to one pod and one pool.
func (c *Cluster) TokenOfPod(t testing.TB, namespace, name, pool string) *access.Caller {
	t.Helper()
	return c.admit(t, &fsmpb.Token{
		Role: string(access.RolePod), Namespaces: []string{namespace}, Pod: name, MaxKeys: 1, Pools: []string{pool},
	})
}

// admit authenticates with a new token, because only such a caller can look up pools.
func (c *Cluster) admit(t testing.TB, token *fsmpb.Token) *access.Caller {
	t.Helper()
	secret, _ := access.NewToken()
	hash := sha256.Sum256([]byte(secret))
	token.Sha256 = hash[:]
	token.Name = hex.EncodeToString(hash[:8])
	c.Must(fsmpb.NewCommand(&fsmpb.CreateToken{Token: token}))
	gate, err := access.NewGate(access.Config{}, c.View, prometheus.NewRegistry())
	require.NoError(t, err)
	request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	request.Header.Set("Authorization", "Bearer "+secret)
	caller, err := gate.Admit(request, access.Rule{Roles: []access.Role{access.Role(token.GetRole())}}, false)
	require.NoError(t, err)
	return &caller
}
