package signerproxy

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/reload"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const signPath = "/api/v1/eth2/sign/0xab"

// node is a fake signer.
type node struct {
	*httptest.Server

	requests atomic.Int64
}

func start(t *testing.T, answer http.HandlerFunc) *node {
	t.Helper()
	n := &node{}
	n.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n.requests.Add(1)
		answer(w, r)
	}))
	t.Cleanup(n.Close)
	return n
}

func status(code int, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.WriteHeader(code)
		_, _ = io.WriteString(w, text)
	}
}

// silent answers nothing until the proxy gives up.
func silent(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // otherwise the server does not notice
	<-r.Context().Done()
}

func TestRefusalsAreLoggedWithALimit(t *testing.T) {
	t.Parallel()
	var user string
	n := start(t, func(w http.ResponseWriter, r *http.Request) {
		user, _, _ = r.BasicAuth()
		status(http.StatusPreconditionFailed, `{"message":"pod a/b holds the key now"}`)(w, r)
	})
	p := newProxy(t, "uid", "token", n.URL)
	log := new(strings.Builder)
	p.cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	p.cfg.Namespace = "ns"
	p.cfg.Pod = "p"
	for range 50 {
		p.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, signPath, nil))
	}
	require.Equal(t, "ns/p/uid", user)
	require.Contains(t, log.String(), `status=412 count=1 path=`+signPath+` reason="pod a/b holds the key now"`)
	require.Less(t, strings.Count(log.String(), "\n"), 10)
}

func TestSigningRequestsAreCountedByResult(t *testing.T) {
	t.Parallel()
	for result, answer := range map[string]http.HandlerFunc{
		"signed":     status(http.StatusOK, "0x01"),
		"lost-race":  status(http.StatusPreconditionFailed, `{"reason":"lost-race","message":"any words"}`),
		"412":        status(http.StatusPreconditionFailed, `{"reason":"slashable","message":"not a lost race"}`),
		"unanswered": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(result, func(t *testing.T) {
			t.Parallel()
			p := newProxy(t, "uid", "token", start(t, answer).URL)
			if result == "unanswered" {
				p.totalTime = 50 * time.Millisecond
			}
			send(p, http.MethodPost, signPath, "{}")
			page := httptest.NewRecorder()
			p.Health().ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
			require.Contains(t, page.Body.String(), `keysteward_proxy_requests_total{result="`+result+`"} 1`)
			require.Contains(t, page.Body.String(), "keysteward_proxy_request_duration_seconds_count 1")
		})
	}
}

func tokenFile(t *testing.T, token string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(name, []byte(token+"\n"), 0o600))
	return name
}

// newPatient returns a proxy whose time limits outlast a stall of the machine.
func newPatient(cfg Config) (*Proxy, error) {
	cfg.Client.DialTimeout = time.Minute
	p, err := open(cfg)
	if err != nil {
		return nil, err
	}
	p.tryTime = time.Minute
	p.totalTime = time.Minute
	return p, nil
}

func newProxy(t *testing.T, podUID, token string, nodes ...string) *Proxy {
	t.Helper()
	p, err := newPatient(Config{
		Client: client.Config{Servers: nodes, TokenFile: tokenFile(t, token)},
		PodUID: podUID,
		Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	t.Cleanup(p.transport.CloseIdleConnections)
	return p
}

func send(p *Proxy, method, path, body string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(context.Background(), method, path, strings.NewReader(body))
	for _, line := range header {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	p.ServeHTTP(w, r)
	return w
}

func TestRequestAndAnswerPassUnchanged(t *testing.T) {
	t.Parallel()
	n := start(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json; charset=utf-8")
		w.WriteHeader(http.StatusPreconditionFailed)
		_, _ = io.WriteString(w, strings.Join(
			[]string{r.Method, r.URL.Path, r.Header.Get("Accept"), r.Header.Get("Authorization"), string(body)},
			" "))
	})
	p := newProxy(t, "", "token-1", n.URL)
	w := send(p, http.MethodPost, signPath, `{"type":"BLOCK_V2"}`, "Accept: application/json",
		"Authorization: Basic of-the-client")
	require.Equal(t, http.StatusPreconditionFailed, w.Code)
	require.Equal(t, "application/json; charset=utf-8", w.Header().Get("Content-Type"))
	require.Equal(t, `POST `+signPath+` application/json Bearer token-1 {"type":"BLOCK_V2"}`, w.Body.String())

	require.NoError(t, os.WriteFile(p.cfg.Client.TokenFile, []byte("token-2"), 0o600))
	reload.All()
	require.Eventually(t, func() bool {
		return strings.Contains(send(p, http.MethodGet, "/upcheck", "").Body.String(), "GET /upcheck  Bearer token-2")
	}, time.Minute, time.Millisecond, "Kubernetes replaces it")
	require.Equal(t, http.StatusNotFound, send(p, http.MethodGet, "/v1/allocations", "").Code)
}

func TestAccessTokenNeedsPodUID(t *testing.T) {
	t.Parallel()
	n := start(t, func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		_, _ = io.WriteString(w, user+" "+password)
	})
	require.Equal(t, "uid-1 access",
		send(newProxy(t, "uid-1", "access", n.URL), http.MethodGet, "/upcheck", "").Body.String())
}

func TestProxyFailsOverToAnotherNode(t *testing.T) {
	t.Parallel()
	broken := start(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	for name, first := range map[string]*node{
		"disconnects": broken,
		"silent":      start(t, silent),
		"fails":       start(t, status(http.StatusInternalServerError, "sealed")),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			second := start(t, status(http.StatusOK, aSignature))
			p := newProxy(t, "", "token", first.URL, second.URL)
			p.tryTime = 50 * time.Millisecond
			for range 3 {
				w := send(p, http.MethodPost, signPath, "{}")
				// On a busy machine, the working node must not count as silent.
				p.tryTime = time.Minute
				require.Equal(t, http.StatusOK, w.Code)
				require.Equal(t, aSignature, w.Body.String())
			}
			require.LessOrEqual(t, first.requests.Load(), int64(1), "the working node is remembered")
			require.Equal(t, int64(3), second.requests.Load())
		})
	}
}

func TestDeadNodeIsDroppedBeforeTheNextAnswers(t *testing.T) {
	t.Parallel()
	asked := make(chan struct{}, 2)
	elected := make(chan struct{})
	dead := start(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	next := start(t, of("own", func(http.ResponseWriter, *http.Request) { asked <- struct{}{}; <-elected }))
	p := newProxy(t, "", "token", dead.URL, next.URL)
	var all sync.WaitGroup
	for range 2 {
		all.Go(func() { assert.Equal(t, http.StatusOK, send(p, http.MethodPost, signPath, "{}").Code) })
		<-asked
	}
	close(elected)
	all.Wait()
	require.Equal(t, int64(1), dead.requests.Load())
}

func TestFailureOfAllNodes(t *testing.T) {
	t.Parallel()
	failing := start(t, status(http.StatusServiceUnavailable, "sealed"))
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	quiet := start(t, func(w http.ResponseWriter, r *http.Request) {
		giveUp()
		silent(w, r)
	})
	p := newProxy(t, "", "token", failing.URL, quiet.URL)
	w := httptest.NewRecorder()
	p.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, signPath, strings.NewReader("{}")))
	require.Equal(t, http.StatusInternalServerError, w.Code, "Prysm reads other codes as a signature")
	require.Equal(t, "sealed", w.Body.String(), "unchanged")

	p = newProxy(t, "", "token", quiet.URL)
	p.totalTime = 50 * time.Millisecond
	w = send(p, http.MethodPost, signPath, "{}")
	require.Equal(t, http.StatusInternalServerError, w.Code)
	require.Contains(t, w.Body.String(), `{"code":500,"message":"no signer answered: `)
}

func TestBodyLimit(t *testing.T) {
	t.Parallel()
	n := start(t, func(w http.ResponseWriter, r *http.Request) {
		length, _ := io.Copy(io.Discard, r.Body)
		if length == MaxRequest {
			_, _ = io.WriteString(w, "complete")
		}
	})
	p := newProxy(t, "", "token", n.URL)
	body := string(bytes.Repeat([]byte("a"), MaxRequest))
	require.Equal(t, "complete", send(p, http.MethodPost, signPath, body).Body.String())
	require.Equal(t, http.StatusBadRequest, send(p, http.MethodPost, signPath, body+"a").Code)
	require.Equal(t, int64(1), n.requests.Load())
}

func TestServeEndsWithItsContext(t *testing.T) {
	t.Parallel()
	n := start(t, status(http.StatusOK, "OK"))
	p := newProxy(t, "", "token", n.URL)
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- p.Serve(ctx, listener) }()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet,
		"http://"+listener.Addr().String()+"/upcheck", nil)
	require.NoError(t, err)
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	require.NoError(t, err)
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, "OK", string(text))
	cancel()
	require.NoError(t, <-served)
}

// The first node waits for an election, the second is lost, and the third cannot serve.
func TestSlowNodeIsStillHeardAfterOthersWereAsked(t *testing.T) {
	t.Parallel()
	elected := make(chan struct{})
	waiting := start(t, func(w http.ResponseWriter, r *http.Request) {
		<-elected
		status(http.StatusOK, aSignature)(w, r)
	})
	failing := start(t, func(w http.ResponseWriter, r *http.Request) {
		close(elected)
		status(http.StatusServiceUnavailable, "disk hangs")(w, r)
	})
	p := newProxy(t, "", "token", waiting.URL, start(t, silent).URL, failing.URL)
	p.tryTime = time.Millisecond
	require.Equal(t, aSignature, send(p, http.MethodPost, signPath, "{}").Body.String())
	require.Equal(t, int64(1), waiting.requests.Load())
}
