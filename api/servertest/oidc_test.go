package servertest

import (
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/oauth2-proxy/mockoidc"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/signin"
	"github.com/keysteward/keysteward/api/wire"
)

// oidcTest has a provider on a loopback address.
type oidcTest struct {
	*harness
	provider  *mockoidc.MockOIDC
	transport *http.Transport
	roles     string
	// oneNode keeps a sign-in from ending at another node.
	oneNode bool
}

func newOIDCTest(t *testing.T) *oidcTest {
	t.Helper()
	provider, err := mockoidc.Run()
	require.NoError(t, err)
	t.Cleanup(func() { _ = provider.Shutdown() })
	o := &oidcTest{
		provider:  provider,
		transport: &http.Transport{DisableKeepAlives: true},
		roles:     filepath.Join(t.TempDir(), "roles.json"),
	}
	require.NoError(t, os.WriteFile(o.roles, []byte(`{"users":[{"email":"kim@example.org","role":"admin"},
		{"group":"staking","role":"operator","namespaces":["team"]},{"subject":"s-3","role":"viewer"}]}`), 0o600))
	users, err := access.OpenUserRoles(o.roles, nil)
	require.NoError(t, err)
	o.harness = newHarness(t, sharedKey, func(c *api.Config) {
		c.Access.Users = users
		c.OIDC = signin.OIDC{
			Issuer:       provider.Issuer(),
			ClientID:     provider.ClientID,
			Transport:    o.transport,
			ClientSecret: func() string { return provider.ClientSecret },
			RedirectURL:  "http://127.0.0.1" + signin.CallbackPath,
			Scopes:       []string{"email", "groups"},
			GroupsClaim:  "groups",
		}
	})
	return o
}

// visit signs in at the provider, after replacing texts in its URL, and returns the callback's
// answer.
func (o *oidcTest) visit(user mockoidc.MockUser, next string, replace ...string) *httptest.ResponseRecorder {
	o.Helper()
	return o.visitAs(&user, next, replace...)
}

func (o *oidcTest) visitAs(user mockoidc.User, next string, replace ...string) *httptest.ResponseRecorder {
	o.Helper()
	o.provider.QueueUser(user)
	start := o.do("", http.MethodGet, "/v1/session/oidc?next="+url.QueryEscape(next), "")
	require.Contains(o, start.Header().Get("Set-Cookie"), "SameSite=Lax")
	r, err := http.NewRequest(http.MethodGet,
		strings.NewReplacer(replace...).Replace(start.Header().Get("Location")), nil)
	require.NoError(o, err)
	answer, err := o.transport.RoundTrip(r)
	require.NoError(o, err)
	defer answer.Body.Close()
	back, err := answer.Location()
	require.NoError(o, err)
	if !o.oneNode {
		o.change()
	}
	return o.do("", http.MethodGet, back.RequestURI()+"&session_state=x", "", cookiesOf(start))
}

func TestOIDCUsersGetRolesOfTheFile(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	groups := []string{"staking"}
	for i := range 500 {
		groups = append(groups, "another-group-"+strconv.Itoa(i))
	}
	var session requestOption
	for want, user := range map[string]mockoidc.MockUser{
		"Kim@example.org admin []": {
			Subject: "s-1", Email: "Kim@example.org", EmailVerified: true, Groups: groups,
		},
		"s-2 operator [team]":              {Subject: "s-2", Email: "kim@example.org", Groups: groups},
		"<U+212A>im@example.org viewer []": {Subject: "s-3", Email: "\u212aim@example.org", EmailVerified: true},
	} {
		w := o.visit(user, "/assignments?q=a&by=key")
		require.Contains(t, w.Body.String(), `url=/assignments?q=a&amp;by=key"`, o.log)
		session = cookiesOf(w)
		s := read[wire.Session](t, o.get("/v1/session", session))
		require.Equal(t, want, fmt.Sprint(s.Name, " ", s.Role, " ", s.Namespaces))
	}
	for _, next := range []string{"//example.org", `/\example.org`, "/\t/example.org", "https://example.org", ""} {
		require.Contains(t, o.visit(mockoidc.MockUser{Subject: "s-3"}, next).Body.String(), `url=/"`, next)
	}
	require.NoError(t, os.WriteFile(o.roles, []byte(`{"users":[]}`), 0o600))
	require.Eventually(t, func() bool { return o.get("/v1/session", session).Code == 401 },
		time.Minute, 100*time.Millisecond)
}

func TestOIDCGroupCanBeAuditors(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	o.node.RaiseFeatureLevel()
	require.NoError(t, os.WriteFile(o.roles, []byte(`{"users":[{"group":"audit","role":"auditor"}]}`), 0o600))
	users, err := access.OpenUserRoles(o.roles, nil)
	require.NoError(t, err)
	o.change(func(c *api.Config) { c.Access.Users = users })

	session := cookiesOf(o.visit(mockoidc.MockUser{Subject: "s-1", Groups: []string{"audit"}}, ""))
	require.Equal(t, http.StatusOK, o.get("/v1/audit", session).Code)
	o.visit(mockoidc.MockUser{Subject: "s-2"}, "")
	require.Contains(t, o.lastDenial(), "with=oidc credential=s-2 ")
}

func TestFailedOIDCSignInIsExplained(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	known := mockoidc.MockUser{Subject: "s-3"}
	fails := func(w *httptest.ResponseRecorder, code, logged string) {
		t.Helper()
		require.Equal(t, "/sign-in?error="+code, w.Header().Get("Location"))
		require.Contains(t, o.log.String(), logged)
		require.Equal(t, 401, o.get("/v1/session", cookiesOf(w)).Code)
	}
	fails(o.visit(mockoidc.MockUser{Subject: "stranger"}, "/"), "oidc-no-role", "matches the user stranger")
	fails(o.visit(known, "/", "state=", "state=x"), "oidc-failed", "not started in this browser")
	fails(o.do("", http.MethodGet, signin.CallbackPath, ""), "oidc-failed", "")
	fails(o.visit(known, "/", "nonce=", "nonce=x"), "oidc-failed", "wrong nonce")
	fails(o.visit(known, "/", "code_challenge=", "code_challenge=x"), "oidc-failed", "invalid_grant")
	o.provider.FastForward(-time.Hour)
	fails(o.visit(known, "/"), "oidc-unavailable", "token is expired")
	o.cfg.OIDC.ClientSecret = func() string { return "mistyped-secret" }
	fails(o.visit(known, "/"), "oidc-unavailable", "invalid_client (Invalid client secret: [redacted])")
	require.NotContains(t, o.log.String(), "mistyped-secret")
	o.change(func(c *api.Config) { c.OIDC.Issuer += "/other" })
	fails(o.do("", http.MethodGet, "/v1/session/oidc", ""), "oidc-unavailable", "discover --oidc-issuer")

	for text, want := range map[string]string{
		`{"role":"admin"}`: "matches everyone", `{"group":"g","role":"pod"}`: "must be admin",
		`{"group":"g","role":"admin","namespace":["a"]}`: "namespace",
		`{"group":"g","role":"user","projects":["a"]}`:   "only through the identities listed in logical clouds",
		`{"group":"g","role":"admin","combine":true}`:    "combine needs exactly one",
		`{"group":"g ","role":"admin"}`:                  "remove the spaces",
	} {
		require.NoError(t, os.WriteFile(o.roles, []byte(`{"users":[`+text+`]}`), 0o600))
		_, err := access.OpenUserRoles(o.roles, nil)
		require.ErrorContains(t, err, want)
	}
}

// splitUser has the given JSON members in its ID token and as its UserInfo.
type splitUser struct{ token, userInfo string }

func (splitUser) ID() string { return "s-9" }

func (u splitUser) Userinfo([]string) ([]byte, error) { return []byte("{" + u.userInfo + "}"), nil }

func (u splitUser) Claims(_ []string, base *mockoidc.IDTokenClaims) (jwt.Claims, error) {
	claims := jwt.MapClaims{}
	text, err := json.Marshal(base)
	return claims, errors.Join(err, json.Unmarshal(text, &claims), json.Unmarshal([]byte("{"+u.token+"}"), &claims))
}

// form returns the sign-in form to which a failed sign-in leads.
func (o *oidcTest) form(w *httptest.ResponseRecorder) string {
	o.Helper()
	return o.do("", http.MethodGet, w.Header().Get("Location"), "", cookiesOf(w)).Body.String()
}

func TestOIDCClaimsComeFromUserInfoOrAreNamedAsMissing(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	const (
		sub      = `"sub":"s-9"`
		kim      = `"email":"kim@example.org"`
		verified = `"email_verified":true`
	)
	const overage = `"_claim_names":{"groups":"src1"},` +
		`"_claim_sources":{"src1":{"endpoint":"http://127.0.0.1:1/groups"}}`
	for user, role := range map[splitUser]string{
		{``, sub + `,` + kim + `,` + verified}:              "admin",
		{kim, sub + `,` + kim + `,` + verified}:             "admin",
		{``, sub + `,"groups":["staking"]`}:                 "operator",
		{`"groups":["staking"]`, `an answer that is wrong`}: "operator",
	} {
		require.Equal(t, role, read[wire.Session](t, o.get("/v1/session", cookiesOf(o.visitAs(user, "/")))).Role, user)
	}
	for user, want := range map[splitUser]string{
		{
			``, sub,
		}: `the provider sent no claim "email"; the provider sent no claim "groups"`,
		{overage, sub}:                               "more than 200 groups",
		{kim, sub + `,` + verified}:                  "--oidc-email-domains",
		{verified, sub + `,` + kim}:                  "--oidc-email-domains",
		{kim + `,"email_verified":false`, sub}:       `"email_verified" is not true`,
		{`"groups":[]`, sub + `,"groups":"staking"`}: "has no role",
		{``, `"sub":"s-1",` + kim + `,` + verified}:  "not in your account",
	} {
		require.Contains(t, html.UnescapeString(o.form(o.visitAs(user, "/"))), want, user)
	}
	require.Contains(t, o.log.String(), "more than 200 groups")
	require.Contains(t, o.log.String(), "different subjects")
}

func TestOIDCAcceptsOnlyVerifiedAddresses(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	const (
		sub = `"sub":"s-9"`
		kim = `"email":"kim@example.org"`
	)
	counts := func(user splitUser) bool {
		return o.get("/v1/session", cookiesOf(o.visitAs(user, "/"))).Code == http.StatusOK
	}
	require.True(t, counts(splitUser{kim + `,"xms_edov":true`, sub + `,` + kim}))
	require.False(t, counts(splitUser{`"xms_edov":true`, sub + `,` + kim}), "the claim is about another address")
	o.change(func(c *api.Config) { c.OIDC.EmailDomains = []string{"org", "ample.org", "mail.example.org"} })
	require.False(t, counts(splitUser{kim, sub}))

	o.change(func(c *api.Config) { c.OIDC.EmailDomains = []string{"example.com", "Example.ORG"} })
	for user, want := range map[splitUser]bool{
		{kim, sub}:                                             true,
		{``, sub + `,` + kim}:                                  true,
		{kim + `,"email_verified":null`, sub}:                  true,
		{kim + `,"email_verified":false`, sub}:                 false,
		{kim + `,"email_verified":{}`, sub}:                    false,
		{kim + `,"xms_edov":false`, sub}:                       false,
		{kim + `,"xms_edov":true,"email_verified":false`, sub}: false,
		{`"email_verified":false`, sub + `,` + kim}:            false,
		{kim, sub + `,` + kim + `,"email_verified":false`}:     false,
		{kim, `an answer that is wrong`}:                       false,
	} {
		require.Equal(t, want, counts(user), user)
	}
}

func TestOIDCErrorDescriptionIsShownAsText(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	start := o.do("", http.MethodGet, "/v1/session/oidc", "")
	to, err := url.Parse(start.Header().Get("Location"))
	require.NoError(t, err)
	answer := url.Values{
		"error":             {"access_denied"},
		"error_description": {"<b>Not assigned</b>\r\nTrace; " + strings.Repeat("é", 2000)},
	}
	require.NotContains(t,
		o.form(o.do("", http.MethodGet, signin.CallbackPath+"?"+answer.Encode(), "", cookiesOf(start))), "Not assigned",
		"a link without the state must not choose the words")
	answer.Set("state", to.Query().Get("state"))
	w := o.do("", http.MethodGet, signin.CallbackPath+"?"+answer.Encode(), "", cookiesOf(start))
	require.Contains(t, o.form(w), "access_denied (&lt;b&gt;Not assigned&lt;/b&gt; Trace; éé")
	require.Less(t, len(strings.Join(w.Header().Values("Set-Cookie"), "")), 4000)
	require.Contains(t, o.log.String(), "Not assigned")
}

func TestFailedUserInfoIsNoEmptyAnswer(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	o.oneNode = true
	o.node.RaiseFeatureLevel()
	o.withCloud()
	require.Equal(t, http.StatusOK, o.changeCloud(`"users":["web"],"identities":{"web":{"group":"team-web"}}`))
	withoutGroups := splitUser{`"email":"kim@example.org","email_verified":true`, "broken"}
	withoutAddress := splitUser{`"groups":["staking"]`, "broken"}
	cloudsOf := func(user splitUser) wire.OwnClouds {
		return read[wire.OwnClouds](t, o.get("/v1/session/clouds", cookiesOf(o.visitAs(user, "/"))))
	}
	require.False(t, cloudsOf(withoutAddress).Incomplete, "no cloud names an address")
	cloudsOf(withoutGroups) // Without any sign of an address, the suspension would be refused.
	o.suspend(`{"email":"bob@example.org"}`)
	require.Contains(t, o.form(o.visitAs(withoutAddress, "/")), "cannot be compared with the suspended")
	own := cloudsOf(withoutGroups)
	require.True(t, own.Incomplete)
	require.Positive(t, own.OmittedGroups, "otherwise clients remove contexts")

	require.False(t, cloudsOf(splitUser{withoutGroups.token, `"sub":"s-9","groups":["team-web"]`}).Incomplete)
	require.True(t, cloudsOf(withoutGroups).Incomplete, "the address in her ID token is still enough")

	o.liftSuspension(`{"email":"bob@example.org"}`)
	cloudsOf(splitUser{withoutAddress.token, `"sub":"s-9",` + withoutGroups.token})
	require.Contains(t, o.form(o.visitAs(withoutAddress, "/")), "UserInfo failed")
}

func TestOIDCAddsTheEmailScopeOnlyWhereItWorks(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	asked := func(w *httptest.ResponseRecorder) url.Values {
		to, err := url.Parse(w.Header().Get("Location"))
		require.NoError(t, err)
		return to.Query()
	}
	start := func(scopes string) *httptest.ResponseRecorder {
		o.change(func(c *api.Config) { c.OIDC.Scopes = strings.Fields(scopes) })
		return o.do("", http.MethodGet, "/v1/session/oidc?choose=true", "")
	}
	reject := func(w *httptest.ResponseRecorder) *httptest.ResponseRecorder {
		return o.do("", http.MethodGet,
			signin.CallbackPath+"?error=invalid_scope&state="+asked(w).Get("state"), "", cookiesOf(w))
	}
	for scopes, want := range map[string]string{
		"groups": "openid groups email", "email": "openid email", "openid groups": "openid groups", "": "openid",
	} {
		require.Equal(t, want, asked(start(scopes)).Get("scope"))
	}
	again := reject(start("groups"))
	require.Equal(t, "openid groups", asked(again).Get("scope"))
	require.Equal(t, "login", asked(again).Get("prompt"))
	require.Equal(t, "oidc-failed", asked(reject(again)).Get("error"))

	silent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"issuer":"http://%s"}`, r.Host)
	}))
	defer silent.Close()
	o.cfg.OIDC.Issuer = silent.URL
	require.Equal(t, "openid groups", asked(start("groups")).Get("scope"))
}
