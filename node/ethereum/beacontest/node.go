// Package beacontest is the stand-in for a beacon node in all tests. A test describes the chain in
// a [State], and switches on [Faults]. Nodes disagree if their states differ. A request or an
// answer that violates beacon-api.yaml fails the test, and so does a request that would harm a real
// node or its other clients (rules.go).
package beacontest

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// Node is a simulated beacon node. While requests can arrive, use its fields only within
// [Node.Set]. The functions in them run under the same lock.
type Node struct {
	State
	Faults
	// Server is nil unless the node comes from [Start].
	*httptest.Server

	// Before and After, if set, can change the node around each answer, for example to move its
	// head with the clock.
	Before func()
	After  func(Request)

	// IgnoreRules allows harmful requests. It is for tests that run an earlier release.
	IgnoreRules bool

	tb       testing.TB
	mu       sync.Mutex
	requests []Request
	history  history
	// firstVote is the first attestation data of the slot that was last asked for.
	firstVote keptVote
}

// Request is a request that a node has received.
type Request struct {
	At        time.Time
	Path, URI string
	Body      string
	// Keys and Indexes have the validators that a request for validators names.
	Keys    []validator.PublicKey
	Indexes []int
	// NewKeys has the keys of 40 bytes, which validators have from Izar on.
	NewKeys [][]byte

	// parameters has both the path parameters and the query parameters.
	parameters map[string]string
	accept     string
}

// Answer is an HTTP response.
type Answer struct {
	Status int
	Header http.Header
	Body   string
}

// New returns a healthy node without a socket. It is the transport of an HTTP client, and works in
// virtual time.
func New(tb testing.TB, network validator.Network) *Node {
	tb.Helper()
	return &Node{tb: tb, history: newHistory(), State: State{
		Network:       network,
		SlotsPerEpoch: 32,
		Fork:          "fulu",
		Spec:          map[string]any{},
		Validators:    map[validator.PublicKey]*Validator{},
	}}
}

// Start returns a healthy node that listens on loopback until the test ends.
func Start(tb testing.TB, network validator.Network) *Node {
	tb.Helper()
	n := New(tb, network)
	n.Server = porttest.NewServer(tb, n)
	tb.Cleanup(func() {
		n.CloseClientConnections() // Close would wait for requests that hang.
		n.Close()
	})
	return n
}

// Set changes the node between two requests.
func (n *Node) Set(change func(*Node)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(n)
}

// Take returns the requests whose path has the suffix, and forgets all requests.
func (n *Node) Take(suffix string) []Request {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := n.requests
	n.requests = nil
	return slices.DeleteFunc(all, func(q Request) bool { return !strings.HasSuffix(q.Path, suffix) })
}

// Prepare creates the answer to a GET request in advance, so that a benchmark does not measure its
// creation. Prepare overwrites Intercept.
func (n *Node) Prepare(uri string) {
	op, q, err := parseRequest(n.tb.Context(),
		httptest.NewRequestWithContext(n.tb.Context(), http.MethodGet, uri, nil), "")
	require.NoError(n.tb, err)
	n.Set(func(n *Node) { n.Intercept = Reply(uri, n.answer(op, q)) })
}

// RoundTrip implements http.RoundTripper.
func (n *Node) RoundTrip(r *http.Request) (*http.Response, error) {
	a, err := n.exchange(r)
	if err != nil {
		return nil, err
	}
	return &http.Response{
		StatusCode: a.Status,
		Header:     a.Header,
		Body:       io.NopCloser(strings.NewReader(a.Body)),
		Request:    r,
	}, nil
}

// ServeHTTP implements http.Handler.
func (n *Node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a, err := n.exchange(r)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), a.Header)
	w.WriteHeader(a.Status)
	_, _ = io.WriteString(w, a.Body)
}

// exchange returns an error if the client gets no answer.
func (n *Node) exchange(r *http.Request) (Answer, error) {
	body, err := readBody(r)
	if err != nil {
		return Answer{}, err
	}
	op, q, err := parseRequest(r.Context(), r, body)
	if err != nil {
		n.tb.Errorf("invalid request %s %s to the beacon node: %v", r.Method, r.URL, err)
		return Refusal(http.StatusBadRequest), nil
	}
	a, faults := n.receive(op, q)
	switch {
	case faults.Down:
		return a, io.ErrUnexpectedEOF
	case faults.Hangs:
		<-r.Context().Done()
	case faults.Delay > 0:
		return a, sleep.For(r.Context(), faults.Delay)
	}
	return a, r.Context().Err()
}

func readBody(r *http.Request) (string, error) {
	if r.Body == nil {
		return "", nil
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	return string(body), err
}

// receive returns the answer, and the faults that apply to its delivery.
func (n *Node) receive(op operation, q Request) (Answer, Faults) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.requests = append(n.requests, q)
	faults := n.Faults
	if faults.Down {
		return Answer{}, faults
	}
	if n.Before != nil {
		n.Before()
	}
	n.checkRules(op, q)
	a := n.answer(op, q)
	n.remember(op, q, a)
	if n.After != nil {
		n.After(q)
	}
	return a, faults
}

func (n *Node) answer(op operation, q Request) Answer {
	if n.Intercept != nil {
		if a := n.Intercept(q); a.Status != 0 {
			return a
		}
	}
	// The Beacon API's specification does not have Izar yet.
	if a := n.izarAnswer(op.OperationID, q); a.Status != 0 {
		a.Header = http.Header{"Content-Type": {mediaType}}
		return a
	}
	a := routes[op.OperationID](n, q)
	if a.Header == nil {
		a.Header = http.Header{"Content-Type": {mediaType}}
	}
	if n.Spoil != nil {
		a.Body = n.Spoil(q.Path, a.Body)
	} else if err := op.checkAnswer(a); err != nil {
		n.tb.Errorf("invalid answer of the beacon node to %s: %v", q.URI, err)
	}
	return a
}
