package servertest

import (
	"bytes"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
)

func sharedKey(c *api.Config) {
	c.Access.SessionKey = func() ([]byte, error) { return bytes.Repeat([]byte{7}, 32), nil }
}

// cookiesOf sends the cookies of an answer instead of a token.
func cookiesOf(w *httptest.ResponseRecorder) requestOption {
	return func(r *http.Request) {
		r.Header.Del("Authorization")
		for _, line := range w.Header().Values("Set-Cookie") {
			if c, err := http.ParseSetCookie(line); err == nil && c.MaxAge > 0 {
				r.AddCookie(c)
			}
		}
	}
}

func (h *harness) signIn(as requestOption) requestOption {
	h.Helper()
	w := h.do("", http.MethodPost, "/v1/session", "", as)
	require.Equal(h, http.StatusNoContent, w.Code, w.Body)
	return cookiesOf(w)
}

// inProcess is the members' port without a network. A handler that writes nothing is unreachable.
type inProcess http.HandlerFunc

func (f inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Code = 0
	f(w, r)
	if w.Code == 0 {
		return nil, syscall.ECONNREFUSED
	}
	return w.Result(), nil
}

func TestSessionEndsWithTimeOrToken(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		token := h.state("ada", access.RoleAdmin, time.Time{}, "team")
		revoked := h.signIn(withBearer(token))
		lasting := h.signIn(withBearer(h.tokens[access.RoleAdmin]))
		short := h.signIn(withBearer(h.state("short", access.RoleViewer, time.Now().Add(time.Hour))))
		h.change() // another node
		require.Equal(h, wire.Session{
			Name:       "ada",
			Role:       "admin",
			Method:     "token",
			Namespaces: []string{"team"},
			Expires:    time.Now().Add(4 * time.Hour).UTC(),
		},
			read[wire.Session](h.T, h.get("/v1/session", revoked)))
		require.Equal(h, 401, h.do("", http.MethodPost, "/v1/session", "", lasting).Code,
			"a session cannot extend itself")
		statuses := func() []int {
			return []int{
				h.get("/v1/keys", revoked).Code, h.get("/v1/keys", short).Code, h.get("/v1/keys", lasting).Code,
			}
		}
		h.revoke(token)
		require.Equal(h, []int{401, 200, 200}, statuses())
		h.advance(time.Hour)
		require.Equal(h, []int{401, 401, 200}, statuses())
		h.advance(3 * time.Hour)
		require.Equal(h, []int{401, 401, 401}, statuses())
	}, sharedKey)
}

func TestSessionCookie(t *testing.T) {
	t.Parallel()
	h := newHarness(t, func(c *api.Config) {
		c.Access.SessionKey = func() ([]byte, error) { return nil, node.ErrSealed }
	})
	w := h.do("", http.MethodPost, "/v1/session", "", withRoleCertificate(access.RoleViewer))
	require.Regexp(t, `^__Host-keysteward-session=[\w-]+; Path=/; Max-Age=3\d{3}; HttpOnly; Secure; SameSite=Strict$`,
		w.Header().Get("Set-Cookie"))
	require.NotZero(t, read[wire.Session](t,
		h.get("/v1/session", cookiesOf(w), withRoleCertificate(access.RoleViewer))).Expires)
	require.Equal(t, 401, h.get("/v1/session", cookiesOf(w), func(r *http.Request) {
		r.TLS = &tls.ConnectionState{}
	}).Code,
		"without its certificate")
	require.Contains(t, h.do("", http.MethodDelete, "/v1/session", "").Header().Get("Set-Cookie"),
		"keysteward-session=; Path=/; Max-Age=0")

	session := h.signIn(withBearer(h.tokens[access.RoleViewer]))
	require.Equal(t, 200, h.get("/v1/session", session).Code, "on a sealed node")
	for _, length := range []int{19, 23, 51, 99} {
		require.Equal(t, 401, h.get("/v1/session", session, func(r *http.Request) {
			r.Header.Set("Cookie", r.Header.Get("Cookie")[:length])
		}).Code)
	}
	h.change(sharedKey)
	require.Equal(t, 401, h.get("/v1/session", session).Code, "with another key")
}

func TestChangesFromOtherOriginsAreRejected(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	token := withBearer(h.tokens[access.RoleOperator])
	remove := func(options ...requestOption) int {
		return h.do("", http.MethodDelete, "/v2/projects/none", "", options...).Code
	}
	for _, as := range []requestOption{h.signIn(token), withRoleCertificate(access.RoleOperator)} {
		for _, from := range []requestOption{
			header("Sec-Fetch-Site", "cross-site"), header("Sec-Fetch-Site", "same-site"),
			header("Origin", "http://example.com:81"),
		} {
			require.Equal(t, 403, remove(as, from))
			require.Equal(t, 404, remove(token, from))
			require.Equal(t, 403, h.do("", http.MethodDelete, "/v1/session", "", from).Code)
		}
		require.Equal(t, 404, remove(as, header("Sec-Fetch-Site", "same-origin")))
	}
}

func TestFollowerForwardsSessions(t *testing.T) {
	t.Parallel()
	leader := newHarness(t, sharedKey)
	port := leader.server.ServeForwarded
	h := newHarness(t, func(c *api.Config) {
		c.HTTP.Members = inProcess(func(w http.ResponseWriter, r *http.Request) { port(w, r) })
		c.Access = leader.cfg.Access
	})
	h.node.becomeFollower("node-b", "https://b.example:7400")
	create := func(name string, as ...requestOption) *httptest.ResponseRecorder {
		return h.do("", http.MethodPost, "/v2/projects", `{"metadata":{"name":"`+name+`"}}`, as...)
	}
	token := withBearer(leader.tokens[access.RoleOperator])
	certificate := withRoleCertificate(access.RoleAdmin)
	session := h.signIn(token)
	require.Equal(t, 307, create("a", token).Code)
	require.Equal(t, 201, create("a", session).Code)
	require.Equal(t, "the-operator 192.0.2.1", leader.lastCaller().GetName()+" "+leader.lastCaller().GetRemote())
	require.Equal(t, 201, create("b", h.signIn(certificate), certificate).Code)
	require.Equal(t, "jane ff", leader.lastCaller().GetName()+" "+leader.lastCaller().GetCredential())
	require.Equal(t, 200, h.get("/v2/projects/b", session).Code)
	require.Equal(t, 401,
		create("c", h.signIn(withBearer(h.state("revoked-on-the-leader", access.RoleAdmin, time.Time{})))).Code)

	leader.node.becomeFollower("node-c", "https://c.example:7400")
	requireProblem(t, create("c", session), 503, problem.NoLeader, "")
	for _, port = range []http.HandlerFunc{http.NotFound, newHarness(t).server.ServeForwarded} {
		// The leader either runs an older version, or has another key.
		require.Contains(t, requireProblem(t, create("c", session), 503, problem.NoLeader, "").Detail,
			"rejected the forwarded request")
	}
	port = func(http.ResponseWriter, *http.Request) {}
	requireProblem(t, create("c", session), 503, problem.OutcomeUnknown, "")
}
