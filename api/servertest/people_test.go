package servertest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"golang.org/x/oauth2"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/signin"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

const codeVerifier = "the-verifier-of-this-attempt"

var confirmPage = "/sign-in/command-line?port=4711&state=0123456789abcdefghijkl&challenge=" +
	oauth2.S256ChallengeFromVerifier(codeVerifier)

type tokenClusters struct{ apitest.NoClusters }

func (tokenClusters) Token(_ context.Context, row *fsmpb.Certificate) (string, error) {
	return fmt.Sprint("token-", row.GetGeneration()), nil
}

// withPeople gives each person the role that her group is named after. Nothing contacts the
// provider.
func withPeople(t *testing.T) func(*api.Config) {
	t.Helper()
	users, err := access.OpenUserRoles(texttest.File(t,
		`{"users":[{"group":"admin","role":"admin"},{"group":"viewer","role":"viewer"},
		{"group":"operator","role":"operator","projects":["other"]},{"group":"user","role":"user"}]}`), nil)
	require.NoError(t, err)
	return func(c *api.Config) {
		sharedKey(c)
		c.Access.Users = users
		c.Clusters = tokenClusters{}
		c.OIDC = signin.OIDC{
			Issuer:      "http://127.0.0.1:1",
			RedirectURL: "https://keys.example" + signin.CallbackPath,
			Contact:     "<the desk>",
		}
	}
}

func person(name, role string) access.User {
	return access.User{Subject: "id-" + name, Email: name + "@example.org", Groups: []string{role}}
}

// browserOf returns the session that another node has begun for a person.
func (h *harness) browserOf(u access.User) requestOption {
	h.Helper()
	gate, err := access.NewGate(h.cfg.Access, h.node.View, prometheus.NewRegistry())
	require.NoError(h, err)
	_, cookie, err := gate.SignInUser(httptest.NewRequest(http.MethodGet, "/", nil), u)
	require.NoError(h, err)
	w := httptest.NewRecorder()
	http.SetCookie(w, cookie)
	return cookiesOf(w)
}

func (h *harness) codeOf(browser requestOption) string {
	h.Helper()
	to, err := url.Parse(h.do("", http.MethodPost, confirmPage, "", browser).Header().Get("Location"))
	require.NoError(h, err)
	require.Equal(h, "127.0.0.1:4711", to.Host)
	require.Equal(h, "https://keys.example", to.Query().Get("server"))
	return to.Query().Get("code")
}

func (h *harness) redeem(code, verifier string) *httptest.ResponseRecorder {
	return h.do("", http.MethodPost, "/v1/session/command-line",
		fmt.Sprintf(`{"code":%q,"verifier":%q}`, code, verifier))
}

func (h *harness) commandLineOf(browser requestOption) string {
	h.Helper()
	return read[wire.SessionToken](h.T, h.redeem(h.codeOf(browser), codeVerifier)).Token
}

// cloudWithPeople has the users jane (with a certificate), alice and bob.
func cloudWithPeople(t *testing.T) *harness {
	t.Helper()
	h := liveCloud(t)
	h.change(withPeople(t))
	require.Equal(t, http.StatusOK,
		h.changeCloud(
			`"users":["alice","bob"],"identities":{"alice":{"email":"Alice@Example.org"},"bob":{"subject":"id-bob"}}`))
	h.act("update")
	for _, reference := range h.cloud().GetPlan().GetReferences() {
		h.observeCertificate(reference, fsmpb.CertificateObservation_KIND_APPLIED)
	}
	return h
}

func TestPersonGetsOnlyTheUsersThatNameHer(t *testing.T) {
	t.Parallel()
	h := cloudWithPeople(t)
	sessions := []requestOption{withBearer(h.commandLineOf(h.browserOf(person("alice", "admin"))))}
	for _, role := range []string{"user", "viewer", "operator"} {
		sessions = append(sessions, h.browserOf(person("alice", role)))
	}
	for _, alice := range sessions {
		w := h.kubeconfig(ofR1, alice)
		require.Equal(t, "alice@r1", loadKubeconfig(t, w).CurrentContext)
		require.NotContains(t, w.Body.String(), "client-key")
		require.Equal(t, "alice@example.org", h.lastCaller().GetName())
		for _, other := range []string{ofR1 + "?user=jane", ofAll + "?user=bob&exec=true", "-missing" + ofAll} {
			require.Equal(t, http.StatusForbidden, h.kubeconfig(other, alice).Code, other)
		}
		require.Equal(t, []wire.OwnCloud{{
			Project:    "p",
			Cloud:      "c",
			User:       "alice",
			Namespace:  "ns",
			References: []string{"r1", "r2"},
		}},
			read[wire.OwnClouds](t, h.get("/v1/session/clouds", alice)).Clouds)
	}
	require.InDelta(t, 3*len(sessions), h.deniedCount("identity"), 0)
	require.Contains(t, h.log.String(), "alice@example.org is not the user")
	require.Equal(t, "bob@r1", loadKubeconfig(t, h.kubeconfig(ofR1, h.browserOf(person("bob", "user")))).CurrentContext)
	unverified := h.browserOf(access.User{Subject: "alice@example.org", Groups: []string{"user"}})
	require.Contains(t, h.kubeconfig(ofR1, unverified).Body.String(), "no verified email address")

	require.Equal(t, http.StatusOK, h.changeCloud(`"users":["alice"],"identities":{"alice":{"subject":"id-bob"}}`))
	require.Contains(t, h.liveStatus().PendingChanges, wire.CloudChange{
		Kind:   "identity",
		Name:   "alice",
		Change: "changed",
	})
	for _, name := range []string{"alice", "bob"} {
		require.Equal(t, http.StatusForbidden,
			h.kubeconfig(ofR1, h.browserOf(person(name, "user"))).Code, "%s before the update", name)
	}
}

func TestPersonWhoIsRemovedDuringHerRequestIsRefused(t *testing.T) {
	t.Parallel()
	h := cloudWithPeople(t)
	alice := h.browserOf(person("alice", "user"))
	h.node.onBarrier = func(context.Context) error {
		h.node.onBarrier = nil
		//nolint:contextcheck // another caller's request
		require.Equal(t, http.StatusOK, h.changeCloud(`"users":["bob"]`))
		return nil
	}
	require.Equal(t, http.StatusForbidden, h.kubeconfig(ofR1+"?exec=true", alice).Code)
	require.InDelta(t, 1, h.deniedCount("identity"), 0)
	require.Regexp(t, "no longer belongs to .*alice@example.org", h.log.String())
}

func TestEveryRouteForPeopleWithTheRoleUser(t *testing.T) {
	t.Parallel()
	h := newHarness(t, withPeople(t))
	open := []string{"GET /v1/session", "GET /v1/cluster", "GET /ui/{view}"}
	adminsCommandLine := withBearer(h.commandLineOf(h.browserOf(person("kim", "admin"))))
	for _, as := range []requestOption{adminsCommandLine, h.browserOf(person("alice", "user"))} {
		for _, r := range routes() {
			name := r.Method + " " + r.Path
			permitted := hasWord("anyone people", routeRights[name].roles) || slices.Contains(open, name)
			requireDecision(t, permitted, h.callRoute(r, "default", as), name)
		}
		require.Empty(t, read[wire.Cluster](t, h.get("/v1/cluster", as)).Nodes)
		require.Equal(t, "/my-clouds", h.get("/ui/activity", as).Header().Get("Location"))
		require.Contains(t, h.get("/my-clouds", as).Body.String(), "Ask &lt;the desk&gt; to add your address")
	}
}

func TestSignInCodeNeedsItsVerifierWithinAMinute(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		browser := h.browserOf(person("alice", "user"))
		h.advance(3 * time.Hour)
		code := h.codeOf(browser)
		h.change() // another node
		require.Contains(h, h.redeem(code, "foreign").Body.String(), "another sign-in attempt")
		h.advance(59 * time.Second)
		session := withBearer(read[wire.SessionToken](h.T, h.redeem(code, codeVerifier)).Token)
		h.advance(time.Second)
		require.Equal(h, http.StatusUnauthorized, h.redeem(code, codeVerifier).Code)
		require.InDelta(h, 2, h.deniedCount("sign-in-code"), 0)
		require.Contains(h, h.log.String(), "the code of alice@example.org is older than a minute")
		require.NotContains(h, h.log.String(), code)

		require.Equal(h, http.StatusOK, h.get("/v1/session", session).Code)
		h.advance(59 * time.Minute)
		require.Equal(h, http.StatusUnauthorized, h.get("/v1/session", session).Code,
			"it ends with the browser's session")
	}, withPeople(t))
}

func TestCookieCodeAndTokenCannotReplaceEachOther(t *testing.T) {
	t.Parallel()
	h := newHarness(t, withPeople(t))
	browser := h.browserOf(person("kim", "admin"))
	token := h.commandLineOf(browser)
	encrypted := strings.TrimPrefix(token, "kss_")
	asCookie := func(r *http.Request) { r.Header.Set("Cookie", access.SessionCookie+"="+encrypted) }
	require.Equal(t, http.StatusUnauthorized, h.do("", http.MethodGet, "/v1/session", "", asCookie).Code)
	require.Equal(t, http.StatusUnauthorized, h.get("/v1/session", withBearer("kss_"+h.codeOf(browser))).Code)
	require.Equal(t, http.StatusUnauthorized, h.redeem(encrypted, codeVerifier).Code)

	crossSite := func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }
	for _, as := range [][]requestOption{
		{withBearer(token)},
		{browser, crossSite},
		{browser, crossSite, withBearer(token)},
	} {
		require.Equal(t, http.StatusForbidden, h.do("", http.MethodPost, confirmPage, "", as...).Code)
	}
	require.NotContains(t, h.get(confirmPage, browser).Body.String(), "code=", "only the click creates a code")
	elsewhere := strings.Replace(confirmPage, "4711", "80@example.org", 1)
	require.Empty(t, h.do("", http.MethodPost, elsewhere, "", browser).Header().Get("Location"))
}

func TestCommandLineSessionAtOtherNodes(t *testing.T) {
	t.Parallel()
	leader := cloudWithPeople(t)
	h := newHarness(t, withPeople(t), func(c *api.Config) { c.HTTP.Members = inProcess(leader.server.ServeForwarded) })
	h.node.becomeFollower("node-b", "https://b.example:7400")
	admin := withBearer(h.commandLineOf(h.browserOf(person("alice", "admin"))))
	require.Equal(t, http.StatusOK, h.kubeconfig(ofR1, admin).Code)
	require.Equal(t, http.StatusForbidden, h.kubeconfig(ofR1+"?user=jane", admin).Code,
		"forwarding gives her no admin's rights")

	h.change(func(c *api.Config) { c.Access.SessionKey = func() ([]byte, error) { return nil, errors.New("sealed") } })
	require.Equal(t, http.StatusServiceUnavailable, h.kubeconfig(ofR1, admin).Code, "401 would open a browser")

	nobody, err := access.OpenUserRoles(texttest.File(t, `{"users":[]}`), nil)
	require.NoError(t, err)
	leader.change(func(c *api.Config) { c.Access.Users = nobody })
	require.Equal(t, http.StatusUnauthorized, leader.kubeconfig(ofR1, admin).Code)
}

func TestIdentitiesOfACloud(t *testing.T) {
	t.Parallel()
	h := cloudWithPeople(t)
	for _, wrong := range []string{
		`[]`, `{"jane":"a@b"}`, `{"jane":null}`, `{"jane":{}}`, `{"Jane":{"email":"a@b"}}`,
		`{"jane":{"email":"a@b","subject":"s"}}`,
		`{"jane":{"email":"Jane <a@b>"}}`,
		`{"jane":{"email":"a@b\u200b"}}`, `{"jane":{"email":"*@b"}}`, `{"jane":{"subject":"s "}}`,
		`{"jane":{"email":"a@b","group":"g"}}`, `{"jane":{"group":" g"}}`,
		`{"jane":{"group":"g\u200bh"}}`, `{"jane":{"group":["g"]}}`,
	} {
		require.Equal(t, http.StatusBadRequest, h.changeCloud(`"identities":`+wrong), wrong)
	}
	require.Equal(t, http.StatusForbidden, h.changeCloud(`"identities":{}`, h.browserOf(person("kim", "admin"))))
	after := func(fields string) map[string]wire.CloudIdentity {
		require.Equal(t, http.StatusOK, h.changeCloud(`"users":["bob"]`+fields))
		return read[wire.LogicalCloud](t, h.get(cloudUnderTest)).Spec.Identities
	}
	require.Equal(t, map[string]wire.CloudIdentity{"bob": {Subject: "id-bob"}}, after(""))
	require.Len(t, after(`,"identities":null`), 1)
	require.Empty(t, after(`,"identities":{}`))
	require.Equal(t, http.StatusBadRequest,
		liveCloud(t).changeCloud(`"identities":{"jane":{"email":"a@b"}}`), "without OIDC")
}

func TestSuspendedIdentityGetsNothingAndNeedsAttention(t *testing.T) {
	t.Parallel()
	h := cloudWithPeople(t)
	require.Equal(t, http.StatusOK,
		h.changeCloud(`"users":["bob"],"identities":{"bob":{"subject":"id-bob","suspended":true}}`))
	h.act("update")
	bob := h.browserOf(person("bob", "user"))
	require.Equal(t, http.StatusForbidden, h.kubeconfig(ofR1, bob).Code)
	require.Contains(t, h.get("/my-clouds", bob).Body.String(), "Your access is suspended")
	require.Contains(t, h.get("/v1/attention").Body.String(), "identities-suspended")
	require.NotContains(t, h.get("/v1/attention").Body.String(), "0001-01-01")
}
