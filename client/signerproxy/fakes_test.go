package signerproxy

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

// prysm answers as the keymanager API of Prysm v7.1.6 does without builders.
type prysm struct {
	mu         sync.Mutex
	token      string
	signer     string            // its flag; the URL in requests is ignored
	keys       map[string]string // fee recipients
	others     []remoteKey       // keys with other signers, as other clients can have them
	starting   bool
	refuse     bool
	lists      int
	largestAdd int
	rules      *clientRules
}

func newPrysm(rules *clientRules) *prysm {
	return &prysm{token: "secret", signer: "http://localhost:9000", keys: map[string]string{}, rules: rules}
}

func (c *prysm) has(key string) bool {
	_, found := c.keys[key]
	return found
}

func (c *prysm) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var request struct {
		RemoteKeys []remoteKey `json:"remote_keys"`
		Pubkeys    []string
		Ethaddress string
	}
	_ = json.NewDecoder(r.Body).Decode(&request)
	fail := func(code int, message string) {
		status(code, fmt.Sprintf(`{"message":%q,"code":%d}`, message, code))(w, r)
	}
	data := []any{}
	switch route := r.Method + " " + path.Base(r.URL.Path); {
	case r.Header.Get("Authorization") != "Bearer "+c.token:
		fail(http.StatusForbidden, "Forbidden: token value is invalid")
		return
	case c.starting:
		fail(http.StatusServiceUnavailable, "Validator service not ready.")
		return
	case route == "GET remotekeys":
		c.lists++
		for key := range c.keys {
			data = append(data, map[string]any{"pubkey": key, "url": c.signer, "readonly": true})
		}
		for _, key := range c.others {
			data = append(data, key)
		}
	case route == "POST remotekeys":
		c.largestAdd = max(c.largestAdd, len(request.RemoteKeys))
		for _, key := range request.RemoteKeys {
			c.rules.imports([]string{key.Pubkey}, c.has)
			if c.refuse {
				data = append(data, map[string]string{
					"status":  "error",
					"message": "Keymanager kind cannot import public keys",
				})
				continue
			}
			c.keys[key.Pubkey] = ""
			data = append(data, map[string]string{"status": "imported"})
		}
	case route == "DELETE remotekeys":
		c.rules.deletes(request.Pubkeys)
		for _, key := range request.Pubkeys {
			delete(c.keys, key)
			c.others = slices.DeleteFunc(c.others, func(k remoteKey) bool { return k.Pubkey == key })
			data = append(data, map[string]string{"status": "deleted"})
		}
	case route == "POST feerecipient":
		key := path.Base(path.Dir(r.URL.Path))
		c.rules.posts(key, feeRecipient, c.keys[key] == request.Ethaddress)
		c.keys[key] = request.Ethaddress
		w.WriteHeader(http.StatusAccepted)
		return
	case route == "GET feerecipient":
		address := c.keys[path.Base(path.Dir(r.URL.Path))]
		if address == "" {
			fail(http.StatusBadRequest, "No fee recipient set")
			return
		}
		fmt.Fprintf(w, `{"data":{"ethaddress":%q}}`, address)
		return
	case route == "GET gas_limit":
		fmt.Fprint(w, `{"data":{"gas_limit":"45000000"}}`)
		return
	case strings.HasSuffix(route, "builder_config"), route == "GET spec":
		return // It answers 200 to every route that it lacks.
	default:
		fail(http.StatusInternalServerError, "Gas limit changes only apply when builder is enabled")
		return
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"data": data}) //nolint:errchkjson // the proxy disconnected
}

// leader gives one pod a share, unless its client is down.
type leader struct {
	mu                 sync.Mutex
	keys               []string
	recipient          string
	covered            bool
	failure, signature http.HandlerFunc
	last               wire.PoolPodReport // with the loaded keys that it knows
	states             []string
	reports            int
}

func (l *leader) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.URL.RawQuery == wire.SignerGreeting {
		return
	}
	if r.URL.Path != sharePath {
		l.signature(w, r)
		return
	}
	var report wire.PoolPodReport
	_ = json.NewDecoder(r.Body).Decode(&report)
	l.reports++
	if l.failure != nil {
		l.failure(w, r)
		return
	}
	if report.Loaded == nil && report.LoadedVersion != "" {
		report.Loaded = l.last.Loaded
		report.LoadedVersion = l.last.LoadedVersion
	}
	l.last = report
	l.states = slices.Compact(append(l.states, string(report.State)))
	share := wire.PoolShare{
		LoadedVersion:  report.LoadedVersion,
		FeeRecipient:   l.recipient,
		GasLimit:       60_000_000,
		Ready:          true,
		Covered:        l.covered,
		SecondsPerSlot: 12,
		SlotsPerEpoch:  32,
	}
	if report.State != "down" {
		share.Keys = l.keys
	}
	share.ShareVersion = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, share.Keys)))
	if share.ShareVersion == report.ShareVersion {
		share.Keys = nil
	}
	_ = json.NewEncoder(w).Encode(share) //nolint:errchkjson // the proxy disconnected
}

// pod is a proxy between a fake Prysm and a fake leader.
type pod struct {
	*testing.T
	*Proxy

	client  *prysm
	leader  *leader
	config  Config
	stop    context.CancelFunc
	stopped chan struct{}
}

func newPod(t *testing.T, keys ...string) *pod {
	t.Helper()
	p := &pod{
		T: t, client: newPrysm(newClientRules(t.Errorf)),
		leader: &leader{keys: keys, recipient: "0xfee", signature: status(http.StatusOK, "0x51")},
	}
	p.config = Config{
		Client: client.Config{Servers: []string{start(t, p.leader.ServeHTTP).URL}, TokenFile: tokenFile(t, "token")},
		PodUID: "uid", Logger: slog.New(slog.DiscardHandler),
		Share: &ShareConfig{
			Pool: "lido", KeymanagerURL: start(t, p.client.ServeHTTP).URL, KeymanagerTokenFile: tokenFile(t, "secret"),
			SignerURL: "http://127.0.0.1:9000",
		},
	}
	return p
}

func (p *pod) start() *pod {
	var err error
	p.Proxy, err = newPatient(p.config)
	require.NoError(p, err)
	p.reporter.every = time.Millisecond
	listener, err := new(net.ListenConfig).Listen(p.Context(), "tcp", "127.0.0.1:0")
	require.NoError(p, err)
	var ctx context.Context
	ctx, p.stop = context.WithCancel(p.Context())
	p.stopped = make(chan struct{})
	go func() {
		defer close(p.stopped)
		assert.NoError(p, p.Serve(ctx, listener))
	}()
	p.Cleanup(func() {
		p.change(func() {
			p.leader.covered = true
			p.leader.failure = nil
		})
		<-p.stopped
	})
	return p
}

// change runs a function that uses the fakes' fields.
func (p *pod) change(f func()) {
	p.client.mu.Lock()
	defer p.client.mu.Unlock()
	p.leader.mu.Lock()
	defer p.leader.mu.Unlock()
	f()
}

func (p *pod) await(what string, done func() bool) {
	p.Helper()
	require.Eventually(p, func() (is bool) { p.change(func() { is = done() }); return is },
		time.Minute, time.Millisecond, what)
}

// awaitKeys waits until the client has exactly these keys with the pool's recipient, and the leader
// knows it.
func (p *pod) awaitKeys(keys ...string) {
	p.Helper()
	p.await("the client's keys", func() bool {
		return len(p.client.keys) == len(keys) && slices.Equal(p.leader.last.Loaded, keys) &&
			p.leader.last.State != "down" &&
			!slices.ContainsFunc(keys, func(key string) bool { return p.client.keys[key] != p.leader.recipient })
	})
}

// settle waits for some rounds of both loops.
func (p *pod) settle() {
	var lists, reports int
	p.change(func() {
		lists = p.client.lists
		reports = p.leader.reports
	})
	p.await("rounds", func() bool { return p.client.lists > lists+10 && p.leader.reports > reports+10 })
}

func (p *pod) request(h http.Handler, method, path, body string) string {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(p.Context(), method, path, strings.NewReader(body)))
	return fmt.Sprint(w.Code, " ", strings.TrimSpace(w.Body.String()))
}

func (p *pod) awaitReadiness(want string) {
	p.Helper()
	require.EventuallyWithT(p, func(c *assert.CollectT) {
		assert.Regexp(c, want, p.request(p.Health(), http.MethodGet, "/readyz", ""))
	}, time.Minute, time.Millisecond)
}
