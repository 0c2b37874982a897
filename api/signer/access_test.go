package signer

import (
	"context"
	"crypto/sha256"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

const keysPath = "/api/v1/eth2/publicKeys"

var signPath = "/api/v1/eth2/sign/" + heldKey

const unseenToken = "eyJ.new.one"

// hangingKubernetes has accepted all tokens except unseenToken before, as that of pod ns/p.
type hangingKubernetes struct{}

func (hangingKubernetes) CheckClaims(string) error        { return nil }
func (hangingKubernetes) Refresh(context.Context, string) {}

func (hangingKubernetes) Review(context.Context, string) (podtoken.Pod, error) {
	panic("the request waits for Kubernetes")
}

func (hangingKubernetes) ReviewAgain(context.Context, string) (podtoken.Pod, error) {
	return podtoken.Pod{}, podtoken.ErrUnavailable
}

func (hangingKubernetes) Recall(token string) (podtoken.Pod, bool) {
	return podtoken.Pod{Namespace: "ns", Name: "p", UID: "1"}, token != unseenToken
}

func (k hangingKubernetes) Presume(token string) (podtoken.Pod, bool) { return k.Recall(token) }

func (h *harness) token(t *fsmpb.Token) string {
	token, _ := access.NewToken()
	hash := sha256.Sum256([]byte(token))
	t.Name = "t"
	t.Sha256 = hash[:]
	h.state.Must(fsmpb.NewCommand(&fsmpb.CreateToken{Token: t}))
	return token
}

func bearer(token string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
}

func TestNewTokenIsAcceptedByANodeThatLags(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	token, _ := access.NewToken()
	require.Equal(t, http.StatusUnauthorized, h.do(http.MethodPost, signPath, syncMessage, as("1", token)).Code)
	hash := sha256.Sum256([]byte(token))
	h.signer.update = func() {
		h.state.Must(fsmpb.NewCommand(&fsmpb.CreateToken{
			Token: &fsmpb.Token{Name: "t", Role: string(access.RoleOperator), Sha256: hash[:]},
		}))
	}
	require.Equal(t, http.StatusOK, h.do(http.MethodPost, signPath, syncMessage, as("1", token)).Code)
}

func TestKnownPodDoesNotWaitForKubernetes(t *testing.T) {
	t.Parallel()
	require.Equal(t, http.StatusOK, newHarness(t).do(http.MethodPost, signPath, syncMessage, bearer("eyJ.a.b")).Code)
}

func TestExpiredTokenIsNamed(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	token := h.token(&fsmpb.Token{Name: "old", Role: "operator", ExpiresWallMs: 1000})
	answer := h.do(http.MethodPost, "/api/v1/eth2/sign/"+heldKey, syncMessage, as("1", token))
	require.Equal(t, http.StatusUnauthorized, answer.Code)
	require.Regexp(t, `token \S+ expired at 1970-01-01T00:00:01Z`, answer.Body.String())
	require.Equal(t, "expired-token", h.signer.failed[0].Reason)
}

func TestGreetingVerifiesATokenAndRevealsNothing(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	const greeting = "/upcheck?" + wire.SignerGreeting
	require.Equal(t, "OK", h.do(http.MethodGet, greeting, "", bearer("wrong")).Body.String())
	require.Empty(t, h.signer.failed)
	require.Equal(t, "OK", h.do(http.MethodGet, "/upcheck", "", bearer(unseenToken)).Body.String())
	require.Panics(t, func() { h.do(http.MethodGet, greeting, "", bearer(unseenToken)) }, "Kubernetes is asked")
}

func TestPodsWithOneUIDAreToldApart(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.state.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{
		Pod: &fsmpb.Pod{Namespace: "other", Name: "p", Uid: "1"}, Keys: 1,
	}))
	limited := h.token(&fsmpb.Token{Role: "operator", Namespaces: []string{"other"}})
	unlimited := h.tokens[access.RoleOperator]
	for _, caller := range []func(*http.Request){
		as("1", limited), as("other/p/1", limited), as("other/p/1", unlimited),
	} {
		require.Equal(t, http.StatusOK, h.do(http.MethodGet, keysPath, "", caller).Code)
		require.Equal(t, "other", h.signer.pod.GetNamespace())
	}
	require.Contains(t, h.do(http.MethodGet, keysPath, "", as("1", unlimited)).Body.String(),
		"several pods have the UID 1")
	require.Equal(t, http.StatusOK, h.do(http.MethodPost,
		"/api/v1/eth2/sign/"+strings.Repeat("cc", 48), syncMessage, as("1", unlimited)).Code)
	require.Equal(t, "other", h.signer.pod.GetNamespace(), "no duty is lost")
	require.Equal(t, http.StatusNotFound, h.do(http.MethodPost, signPath, syncMessage, as("ns/p/1", limited)).Code)
}

func TestPodTokenSignsOnlyForItsPod(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.allocate("q", "2")
	token := h.token(&fsmpb.Token{Role: "pod", Namespaces: []string{"ns"}, Pod: "q", MaxKeys: 1})
	for _, caller := range []func(*http.Request){bearer(token), as("2", token), as("ns/q/2", token)} {
		require.Equal(t, http.StatusOK, h.do(http.MethodGet, keysPath, "", caller).Code)
		require.Equal(t, "q", h.signer.pod.GetName())
	}
	for _, user := range []string{"1", "ns/p/1"} {
		require.Equal(t, http.StatusNotFound, h.do(http.MethodPost, signPath, syncMessage, as(user, token)).Code)
	}
}

// A browser adds a client certificate or a saved password to the requests of any page.
func TestWebPageGetsNoSignature(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	saved := as("1", h.tokens[access.RoleOperator])
	fromPage := func(r *http.Request) { r.Header.Set("Origin", "https://page.example") }
	refused := h.do(http.MethodPost, signPath, syncMessage, saved, fromPage)
	require.Equal(t, http.StatusUnauthorized, refused.Code)
	require.Contains(t, refused.Body.String(), "web page")
	require.Nil(t, h.signer.pod)
	require.Equal(t, http.StatusOK, h.do(http.MethodPost, signPath, syncMessage, saved).Code)
}

func TestCookiesAndInvalidUserNamesGetNoSignature(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	operator := h.tokens[access.RoleOperator]
	_, cookie, err := h.gate.SignIn(httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil), operator)
	require.NoError(t, err)
	browser := h.do(http.MethodPost, signPath, syncMessage, as("1", ""), func(r *http.Request) { r.AddCookie(cookie) })
	require.Equal(t, http.StatusUnauthorized, browser.Code)
	for _, user := range []string{
		"ns/\xff/1", "ns/" + strings.Repeat("x", 600_000) + "/1", "p/1", "a/b/c/1", strings.Repeat("1", 129),
	} {
		require.Equal(t, http.StatusUnauthorized, h.do(http.MethodPost, signPath, syncMessage, as(user, operator)).Code)
	}
	require.Nil(t, h.signer.pod)
}

func TestPartitionedNodeAsksTheLeaderFirst(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	token := h.token(&fsmpb.Token{Role: "operator"})
	h.signer.stale = true
	h.signer.err = signer.ErrUnavailable
	require.Equal(t, http.StatusInternalServerError, h.do(http.MethodPost, signPath, syncMessage, as("1", token)).Code)
	h.signer.update = func() {
		id := h.state.View().TokenBySHA256(sha256.Sum256([]byte(token))).GetId()
		h.state.Must(fsmpb.NewCommand(&fsmpb.RevokeToken{Id: id}))
	}
	h.signer.err = nil
	require.Equal(t, http.StatusUnauthorized, h.do(http.MethodPost, signPath, syncMessage, as("1", token)).Code)
	require.Nil(t, h.signer.pod)
}

// lagging is the freshness of a node that hears from its leader, but is behind.
type lagging struct{ access.Freshness }

func (lagging) Current() bool { return false }

func (lagging) WasCurrent() bool { return true }

func TestLaggingNodeSignsNothingForARevokedToken(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	token := h.token(&fsmpb.Token{Role: "operator"})
	h.signer.update = func() {
		id := h.state.View().TokenBySHA256(sha256.Sum256([]byte(token))).GetId()
		h.state.Must(fsmpb.NewCommand(&fsmpb.RevokeToken{Id: id}))
	}
	require.Equal(t, http.StatusOK, h.do(http.MethodPost, signPath, syncMessage, as("1", token)).Code,
		"a current node does not wait")
	gate, err := access.NewGate(access.Config{Freshness: lagging{}}, h.state.View, prometheus.NewRegistry())
	require.NoError(t, err)
	h.server.cfg.Holders = gate.Holders()
	require.Equal(t, http.StatusUnauthorized, h.do(http.MethodPost, signPath, syncMessage, as("1", token)).Code)
	require.Equal(t, http.StatusServiceUnavailable, h.do(http.MethodGet, "/healthcheck", "").Code)
}

func TestIdleConnectionsDoNotLockValidatorsOut(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.server.cfg.MaxConnections = 3
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error)
	go func() { served <- h.server.Serve(t.Context(), ln, nil) }()
	t.Cleanup(func() { require.NoError(t, <-served) })
	var last net.Conn
	for range 10 {
		last, err = new(net.Dialer).DialContext(t.Context(), "tcp", ln.Addr().String())
		require.NoError(t, err)
		defer last.Close()
	}
	require.NoError(t, last.SetDeadline(time.Now().Add(headerTimeout/2)))
	_, err = io.WriteString(last, "GET /upcheck HTTP/1.0\r\n\r\n")
	require.NoError(t, err)
	answer, err := io.ReadAll(last)
	require.NoError(t, err)
	require.Contains(t, string(answer), "200 OK")
}

func TestHugeHeaderGetsAnAnswerAndNoReset(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.server.cfg.MaxConnections = 3
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error)
	go func() { served <- h.server.Serve(t.Context(), ln, nil) }()
	t.Cleanup(func() { require.NoError(t, <-served) })
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", ln.Addr().String())
	require.NoError(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "GET /upcheck HTTP/1.0\r\nAuthorization: "+strings.Repeat("x", 60_000)+"\r\n\r\n")
	require.NoError(t, err)
	answer, err := io.ReadAll(conn)
	require.NoError(t, err)
	require.Contains(t, string(answer), "431")
}
