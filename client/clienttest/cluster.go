// Package clienttest provides fake clusters for tests of clients. A fake cluster is a set of HTTP
// servers on loopback addresses, whose answers a test can change.
//
// The real API server answers the requests, with the real state machine (server.go). The leader's
// controllers (validators.go, kubernetes.go), the chain and the audit log are fakes. Keys come from
// a fixed seed. The cluster pays the deposits of a pool with any withdrawal address.
package clienttest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// Token is the bearer token that the cluster accepts.
const Token = "token-of-the-tests" //nolint:gosec // made up

// ClusterID is the cluster's ID.
const ClusterID = "b3f0c1de-test"

// Request is a request that a server received.
type Request struct {
	Node          int
	Method, Path  string
	Query         string
	Authorization string
}

// Cluster is a cluster for tests. Its fields are set before the first request; its methods are safe
// for concurrent use.
type Cluster struct {
	// CacheFolder has the caches of post-quantum keys. All nodes share it, as they share the state.
	CacheFolder string
	// Intercept is called before the server sees a request. It returns true if it has answered the
	// request itself.
	Intercept func(node int, w http.ResponseWriter, r *http.Request) bool
	// Tamper can change the answer to an allocation, and the secrets in it.
	Tamper func(outer *wire.Allocation, inner *wire.AllocationSecrets)
	// Info, if set, returns the HPKE info that is used to encrypt an allocation's secrets, in place
	// of the correct one.
	Info func(wire.AllocationRequest) []byte
	// PendingFor is how many times an allocation is answered with 202 before it is granted. A
	// negative number means forever.
	PendingFor int
	// Members, if set, replaces the members' API URLs in the answer to GET /v1/cluster.
	Members []string
	// ChangeDeposit can change deposits in answers.
	ChangeDeposit func(*wire.Deposit)
	// DepositEvents is the progress of the deposit index, by node number.
	DepositEvents map[int]wire.DepositEvents
	// Terms are the deposit settings, by node number.
	Terms map[int]string
	// LeaseDuration is the duration of leases; 0 disables them.
	LeaseDuration time.Duration
	// RestOnRelease quarantines released keys.
	RestOnRelease bool
	// PageSize limits the number of items per page. Zero means the server's default.
	PageSize int
	// Beacon is the beacon node of all servers. It may be nil.
	Beacon *BeaconNode
	// PQUsers, if set, answers which validators have a post-quantum key on the chain.
	PQUsers func(leanxmss.Parameter) ([][]byte, error)
	// Genesis, if set, starts a chain with epochs of [Epoch], and the servers use that chain's
	// clock to judge validator duties.
	Genesis time.Time
	// Validity returns the start and the lifetime of a new client certificate. If it is nil, a
	// certificate is valid for one hour, starting a minute ago.
	Validity func() (from time.Time, life time.Duration)

	tb      testing.TB
	servers []*httptest.Server
	routes  []http.Handler
	tokens  *access.Tokens
	sealer  apitest.Sealer
	state   *apitest.State

	apisMu sync.Mutex
	apis   []server

	mu       sync.Mutex
	leader   int
	requests []Request
	// polls counts how often each pod has polled for its pending keys, by pod UID.
	polls map[string]int
	// recipientChanges counts the calls of ChangeRecipient.
	recipientChanges int
	kubernetes       *kubernetes
}

// Start starts a cluster of n nodes on loopback and stops it after the test. The first node leads.
func Start(tb testing.TB, n int) *Cluster {
	tb.Helper()
	return start(tb, n, (*httptest.Server).Start)
}

// StartTLS is like Start, but the nodes use https. CAFile returns their CA.
func StartTLS(tb testing.TB, n int) *Cluster {
	tb.Helper()
	return start(tb, n, (*httptest.Server).StartTLS)
}

func start(tb testing.TB, n int, serve func(*httptest.Server)) *Cluster {
	tb.Helper()
	seed, err := validator.SeedFromBytes(bytes.Repeat([]byte{7}, 64))
	if err != nil {
		tb.Fatalf("make the seed of the fake cluster: %v", err)
	}
	c := &Cluster{
		tb:    tb,
		apis:  make([]server, n),
		polls: map[string]int{},
		state: apitest.NewState(nodeName(0), ClusterID, wallMs),
	}
	c.CacheFolder = tb.TempDir()
	c.state.RaiseFeatureLevel()
	c.sealer = apitest.Sealer{
		Seed:    seed,
		Propose: func(_ context.Context, cmd *fsmpb.Command) (any, error) { return c.state.Apply(cmd) },
	}
	hashes := fmt.Sprintf(`{"tokens":[{"name":"root","role":"admin","sha256":"%x"}]}`, sha256.Sum256([]byte(Token)))
	c.tokens, err = access.OpenTokens(c.writeFile("tokens.json", []byte(hashes)), nil)
	if err != nil {
		tb.Fatalf("open the tokens of the fake cluster: %v", err)
	}
	c.kubernetes, err = newKubernetes()
	if err != nil {
		tb.Fatalf("make the authority of the fake Kubernetes: %v", err)
	}
	for i := range n {
		server := porttest.NewUnstartedServer(tb, c.nodeHandler(i))
		serve(server)
		c.servers = append(c.servers, server)
	}
	tb.Cleanup(func() {
		for _, server := range c.servers {
			server.Close()
		}
	})
	return c
}

// URLs returns the base URLs of the nodes.
func (c *Cluster) URLs() []string {
	urls := make([]string, len(c.servers))
	for i, server := range c.servers {
		urls[i] = server.URL
	}
	return urls
}

// CAFile writes the CA of a cluster with TLS to a file and returns its name.
func (c *Cluster) CAFile() string {
	c.tb.Helper()
	block := &pem.Block{Type: "CERTIFICATE", Bytes: c.servers[0].Certificate().Raw}
	return c.writeFile("ca.pem", pem.EncodeToMemory(block))
}

// TokenFile writes the token to a file and returns its name.
func (c *Cluster) TokenFile() string {
	c.tb.Helper()
	return c.writeFile("token", []byte(Token+"\n"))
}

func (c *Cluster) writeFile(name string, data []byte) string {
	c.tb.Helper()
	name = filepath.Join(c.tb.TempDir(), name)
	if err := os.WriteFile(name, data, 0o600); err != nil {
		c.tb.Fatalf("write %s: %v", name, err)
	}
	return name
}

// Lead makes a node the leader; -1 leaves the cluster without one.
func (c *Cluster) Lead(node int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leader = node
}

// Serve passes a request to a node's server, bypassing Intercept.
func (c *Cluster) Serve(node int, w http.ResponseWriter, r *http.Request) {
	c.routes[node].ServeHTTP(w, r)
}

// Kill stops a node permanently.
func (c *Cluster) Kill(node int) {
	c.servers[node].CloseClientConnections()
	c.servers[node].Close()
}

// Requests returns the requests of all nodes, in order.
func (c *Cluster) Requests() []Request {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.requests)
}

// Problem answers with a problem.
func Problem(w http.ResponseWriter, status int, problemType, detail string) {
	w.Header().Set("X-Request-Id", "request-1")
	answer(w, "application/problem+json", status, wire.Problem{
		Type: problemType, Title: http.StatusText(status), Status: status, Detail: detail, RequestID: "request-1",
	})
}

func nodeName(i int) string { return fmt.Sprintf("node-%d", i+1) }
