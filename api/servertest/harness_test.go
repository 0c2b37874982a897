package servertest

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/operation"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/pqcache"
	"github.com/keysteward/keysteward/node/seal"
	"github.com/keysteward/keysteward/node/test/logtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Limits of the server.
const (
	bodyLimit       = 1 << 20
	headerTime      = 10 * time.Second
	bodyTime        = 30 * time.Second
	leadershipLooks = 250 * time.Millisecond
	backupsAtATime  = 2
	wrongTokens     = 50  // at once from one address
	wrongTokensAll  = 500 // at once in total
	sameKeys        = 60  // at once
	sameKubeconfigs = 300 // at once

	clientGone = 499 // status in the metrics only
)

var tokenRoles = []access.Role{access.RoleAdmin, access.RoleOperator, access.RoleViewer}

// harness is a server on a fake node. It checks every answer against openapi.yaml.
type harness struct {
	*testing.T
	node    *fakeNode
	sealer  *fakeSealer
	server  *httpserver.Server
	holders *access.Holders
	cfg     api.Config
	tokens  map[access.Role]string
	log     *logtest.Log
	remote  string
	visits  int
	// stopReports is nil unless collectReports was called.
	stopReports func()
	// record is nil unless the test runs as a scene of [TestAttentionItemsAsRecorded].
	record *attentionRecord
}

func newHarness(t *testing.T, change ...func(*api.Config)) *harness {
	t.Helper()
	h := &harness{
		T:      t,
		node:   newFakeNode(),
		tokens: make(map[access.Role]string),
		log:    &logtest.Log{},
		remote: "192.0.2.1:1234",
		record: newAttentionRecord(t),
	}
	h.sealer = &fakeSealer{Sealer: apitest.Sealer{Propose: h.node.Propose, Seed: testSeed()}}
	h.cfg = api.Config{
		HTTP: httpserver.Config{
			Node:   h.node,
			Logger: slog.New(slog.NewTextHandler(h.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		},
		Access:     access.Config{Tokens: h.tokenFile()},
		Validators: validators.Config{Sealer: h.sealer, Witness: validators.WitnessNone, MaxKeysPerPod: 100},
		Clouds:     &fakeClouds{CloudSecrets: apitest.CloudSecrets{Propose: h.node.Propose}, sealer: h.sealer},
		Clusters:   apitest.NoClusters{},
		Operation:  operation.Config{Seal: seal.NewSealer(nil), Version: "v-test"},
	}
	h.cfg.Validators.PQ.Caches = pqcache.New(pqcache.Config{Folder: t.TempDir(), Node: h.node})
	h.change(change...)
	return h
}

// change restarts the server on the same node.
func (h *harness) change(change ...func(*api.Config)) {
	h.Helper()
	// A new server attaches itself to the reports, which must not be running at that time.
	if h.stopReports != nil {
		h.stopReports()
		defer h.collectReports()
	}
	for _, f := range change {
		f(&h.cfg)
	}
	var err error
	h.cfg.HTTP.Registry = prometheus.NewRegistry()
	h.server, h.holders, err = api.NewWithHolders(h.cfg)
	require.NoError(h, err)
	h.Cleanup(h.server.Stop)
}

// collectReports collects the configured reports in the background, and returns after the first
// round. It needs fake time.
func (h *harness) collectReports() {
	ctx, cancel := context.WithCancel(h.Context())
	var collecting sync.WaitGroup
	collecting.Go(func() { h.cfg.Overview.Reports.Run(ctx, h.node.Status) })
	h.stopReports = func() {
		cancel()
		collecting.Wait()
	}
	synctest.Wait()
}

func (h *harness) tokenFile() *access.Tokens {
	h.Helper()
	var entries []map[string]any
	for _, role := range tokenRoles {
		token, hash := access.NewToken()
		h.tokens[role] = token
		entries = append(entries, map[string]any{"name": "the-" + string(role), "role": role, "sha256": hash})
	}
	if h.record != nil {
		entries = append(entries, h.record.tokenEntries()...)
	}
	data, err := json.Marshal(map[string]any{"tokens": entries})
	require.NoError(h, err)
	path := filepath.Join(h.TempDir(), "tokens.json")
	require.NoError(h, os.WriteFile(path, data, 0o600))
	tokens, err := access.OpenTokens(path, nil)
	require.NoError(h, err)
	return tokens
}

// seeded is a harness whose cluster has the test seed.
func seeded(t *testing.T, change ...func(*api.Config)) *harness {
	t.Helper()
	h := newHarness(t, change...)
	require.NoError(t, h.node.installSeed(testSeed().Fingerprint()))
	return h
}

type requestOption func(*http.Request)

func header(name, value string) requestOption {
	return func(r *http.Request) { r.Header.Set(name, value) }
}

func withContext(ctx context.Context) requestOption {
	return func(r *http.Request) { *r = *r.WithContext(ctx) }
}

// do sends a request with a role ("" for none) and checks the answer against openapi.yaml.
func (h *harness) do(
	role access.Role, method, target, body string, options ...requestOption,
) *httptest.ResponseRecorder {
	h.Helper()
	r := httptest.NewRequestWithContext(context.Background(), method, target, strings.NewReader(body))
	r.RemoteAddr = h.remote
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	if role != "" {
		r.Header.Set("Authorization", "Bearer "+h.tokens[role])
	}
	for _, o := range options {
		o(r)
	}
	w := httptest.NewRecorder()
	h.server.Handler().ServeHTTP(w, r)
	if w.Code != clientGone {
		requireConforms(h.T, r, w)
	}
	if h.record != nil && slices.Contains(attentionPaths, r.URL.Path) {
		h.record.observe(h)
	}
	return w
}

func (h *harness) get(target string, options ...requestOption) *httptest.ResponseRecorder {
	h.Helper()
	return h.do(access.RoleViewer, http.MethodGet, target, "", options...)
}

// allocate requests keys for the pod default/<pod>, without a recipient.
func (h *harness) allocate(pod, uid string, keys int64, query string) *httptest.ResponseRecorder {
	h.Helper()
	return h.post(wire.AllocationRequest{Namespace: "default", Pod: pod, PodUID: uid, Keys: keys}, query)
}

func (h *harness) post(body wire.AllocationRequest, query string, options ...requestOption) *httptest.ResponseRecorder {
	h.Helper()
	data, err := json.Marshal(body)
	require.NoError(h, err)
	return h.do(access.RoleOperator, http.MethodPost, "/v1/allocations"+query, string(data), options...)
}

// assignKeys assigns keys to a pod, including their deposits.
func (h *harness) assignKeys(pod, uid string, keys int64) wire.Allocation {
	h.Helper()
	require.Equal(h, http.StatusAccepted, h.allocate(pod, uid, keys, "").Code)
	h.node.finish()
	w := h.allocate(pod, uid, keys, "")
	require.Equal(h, http.StatusOK, w.Code, w.Body)
	return read[wire.Allocation](h.T, w)
}

func read[T any](t *testing.T, w *httptest.ResponseRecorder) T {
	t.Helper()
	var v T
	d := json.NewDecoder(bytes.NewReader(w.Body.Bytes()))
	d.DisallowUnknownFields()
	require.NoError(t, d.Decode(&v), w.Body.String())
	return v
}

// requireProblem checks status, type and field of a problem.
func requireProblem(t *testing.T, w *httptest.ResponseRecorder, status int, k problem.Kind, field string) wire.Problem {
	t.Helper()
	require.Equal(t, status, w.Code, w.Body.String())
	require.Equal(t, "application/problem+json", w.Header().Get("Content-Type"))
	p := read[wire.Problem](t, w)
	require.Equal(t, k.Name, p.Type, p.Detail)
	require.Equal(t, field, p.Field, p.Detail)
	require.Equal(t, status, p.Status)
	require.NotEmpty(t, p.Title)
	require.NotEmpty(t, p.Detail)
	require.Equal(t, w.Header().Get("X-Request-Id"), p.RequestID)
	return p
}

// deniedCount is the number of denied requests by reason.
func (h *harness) deniedCount(reason string) float64 {
	return h.metric("refused_callers_total", reason)
}

// heldRequestCount is the number of held requests.
func (h *harness) heldRequestCount() int { return int(h.metric("http_held_requests", "")) }

func (h *harness) connections() int { return int(h.metric("http_connections", "")) }

// metric returns a counter or gauge, with this label if it has any.
func (h *harness) metric(name, label string) float64 {
	families, err := h.cfg.HTTP.Registry.Gather()
	if err != nil {
		panic(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "keysteward_"+name && (label == "" || m.GetLabel()[0].GetValue() == label) {
				return m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return 0
}

// kindNamed returns the kind of problem with this type.
func kindNamed(name string) problem.Kind {
	return problem.All[slices.IndexFunc(problem.All, func(k problem.Kind) bool { return k.Name == name })]
}

// routes are those of every server.
var routes = sync.OnceValue(func() []httpserver.Route {
	n := newFakeNode()
	s, err := api.New(api.Config{
		HTTP:       httpserver.Config{Node: n},
		Validators: validators.Config{Sealer: &fakeSealer{}, Witness: validators.WitnessNone},
		Clouds:     &fakeClouds{},
		Clusters:   apitest.NoClusters{},
		Operation:  operation.Config{Seal: seal.NewSealer(nil)},
	})
	if err != nil {
		panic(err)
	}
	return s.Routes
})
