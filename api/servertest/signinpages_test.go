package servertest

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/oauth2-proxy/mockoidc"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// linkOf returns the target of the link with this text.
func linkOf(t *testing.T, page, text string) *url.URL {
	t.Helper()
	found := regexp.MustCompile(`href="([^"]*)">` + text + `</a>`).FindStringSubmatch(page)
	require.NotNil(t, found, page)
	to, err := url.Parse(html.UnescapeString(found[1]))
	require.NoError(t, err)
	return to
}

func TestPersonCanChooseAnotherAccount(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	promptAfter := func(link *url.URL) string {
		require.Equal(t, confirmPage, link.Query().Get("next"))
		to, err := url.Parse(o.do("", http.MethodGet, link.String(), "").Header().Get("Location"))
		require.NoError(t, err)
		return to.Query().Get("prompt")
	}
	confirmation := o.get(confirmPage, cookiesOf(o.visit(mockoidc.MockUser{Subject: "s-3"}, confirmPage))).Body.String()
	require.Equal(t, "login", promptAfter(linkOf(t, confirmation, "Use another account")))
	refusal := o.form(o.visit(mockoidc.MockUser{Subject: "stranger"}, confirmPage))
	require.Equal(t, "login", promptAfter(linkOf(t, refusal, "Use another account")))
	require.Empty(t, promptAfter(linkOf(t, refusal, "Continue with company account")))
}

func TestSignInRefusalNamesTheAccountInTheTerminal(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	o.change(func(c *api.Config) { c.OIDC.Contact = "the desk" })
	for account, user := range map[string]mockoidc.MockUser{
		"nina@example.org":     {Subject: "s-8", Email: "nina@example.org", EmailVerified: true},
		"with the subject <b>": {Subject: "<b>", Email: "kim@example.org"},
	} {
		want := "Your account " + account + " has no role in this cluster. Ask the desk."
		page := o.form(o.visit(user, confirmPage))
		require.Contains(t, page, html.EscapeString(want))
		require.NotContains(t, page, "Access token", "a token cannot confirm the command line")
		back := linkOf(t, page, "Return to the terminal")
		require.Equal(t, "127.0.0.1:4711", back.Host)
		require.Contains(t, back.Query().Get("error_description"), want)
	}
	for _, next := range []string{"/", strings.Replace(confirmPage, "4711", "80@example.org", 1)} {
		require.NotContains(t, o.form(o.visit(mockoidc.MockUser{Subject: "s-8"}, next)), "terminal")
	}
	chosenByALink := o.do("", http.MethodGet, "/sign-in?error=Run+this&next="+url.QueryEscape(confirmPage), "").
		Body.String()
	require.False(t, linkOf(t, chosenByALink, "Return to the terminal").Query().Has("error"))
}

func TestSignInPageOffersTheProviderFirst(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	form := func() string { return h.do("", http.MethodGet, "/sign-in", "").Body.String() }
	require.Contains(t, form(), `name="token"`)
	require.NotRegexp(t, "make run|company account|<details", form())
	h.change(withPeople(t), func(c *api.Config) { c.TokenHint = "Ask <the desk>." })
	require.Regexp(t, `(?s)company account.*<details>.*name="token".*Ask &lt;the desk&gt;\..*</details>`, form())
	wrong := h.do("", http.MethodPost, "/sign-in",
		"token=wrong", header("Content-Type", "application/x-www-form-urlencoded"))
	require.Regexp(t, `(?s)<details open>.*role="alert"`, wrong.Body.String())
}

func TestPersonalPageShowsStateRolesAndContexts(t *testing.T) {
	t.Parallel()
	h := cloudWithPeople(t)
	alice := h.browserOf(person("alice", "user"))
	require.Equal(t, http.StatusOK, h.changeCloud(`"users":["alice","bob"],
		"clusterRoles":[{"name":"edit","users":["alice"]},{"name":"admin","users":["bob"]}]`))
	require.NotContains(t, h.pageText("/my-clouds", alice), "edit", "it is not applied yet")
	h.act("update")
	h.observeCertificate("r1", fsmpb.CertificateObservation_KIND_APPLIED)
	require.Regexp(t, `(?s)>alice@r1/p/c<.{0,50}>Ready<.*>alice@r2/p/c<.{0,50}>Being set up<.*Roles</span> edit</p>`,
		h.pageText("/my-clouds", alice))

	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveCluster{
		Provider: "cp", Cluster: "one", Health: &fsmpb.ClusterHealth{Code: "cluster-unreachable"},
	}))
	require.Equal(t, []string{"r1"}, read[wire.OwnClouds](t, h.get("/v1/session/clouds", alice)).Clouds[0].Unavailable)
	require.Regexp(t, `>alice@r1/p/c<.{0,50}>Cluster unavailable<`, h.pageText("/my-clouds", alice))

	require.Equal(t, "github.com", linkOf(t, h.pageText("/my-clouds", alice), "Download keysteward").Host)
	h.change(func(c *api.Config) { c.OIDC.DownloadURL = "https://tools.example/keysteward" })
	require.Equal(t, "tools.example", linkOf(t, h.pageText("/my-clouds", alice), "Download keysteward").Host)
}

func TestListOfCloudsStaysShortAndFindsAPerson(t *testing.T) {
	t.Parallel()
	h := cloudWithPeople(t)
	var users []string
	for i := range 40 {
		users = append(users, fmt.Sprintf(`"user-%d"`, i))
	}
	require.Equal(t, http.StatusOK, h.changeCloud(`"users":["alice","bob",`+strings.Join(users, ",")+`],
		"identities":{"alice":{"email":"anna@example.org"},"bob":{"subject":"id-bob"},
		"user-39":{"email":"zoe@example.org"}}`))
	require.Contains(t, h.pageText("/ui/clouds"), ">jane, alice, bob and 40 more<")
	for query, want := range map[string]string{
		"ZOE@example.org": ">user-39 (email zoe@example.org), jane", "id-bob": ">bob (subject id-bob), jane",
		"user-17": ">user-17, jane",
		"anna@":   ">alice (email anna@example.org)", "alice@": ">alice (email Alice@Example.org)",
		"nobody@": "No cloud matches", "email": "No cloud matches",
	} {
		require.Contains(t, h.pageText("/ui/clouds?q="+url.QueryEscape(query)), want)
	}
	require.NotContains(t, h.pageText("/ui/clouds?q=zoe", h.browserOf(person("kim", "operator"))),
		"zoe@", "her project is another")
}

func TestPagesShowTeams(t *testing.T) {
	t.Parallel()
	h, _ := cloudWithTeam(t)
	require.Contains(t, h.pageText("/ui/clouds"), ">jane, web (group team-web), bob<")
	require.Contains(t, h.pageText("/ui/clouds?q=TEAM-web"), ">web (group team-web), jane, bob<")
	require.Contains(t, h.pageText("/ui/clouds?open=p/c"), "all members of the group team-web")
	require.Regexp(t, `(?s)through the group</span> team-web.*>web@r1/p/c<`,
		h.pageText("/my-clouds", h.browserOf(member("nina", "team-web"))))
	beforeJoining := h.pageText("/my-clouds", h.browserOf(member("nina")))
	require.Equal(t, "/v1/session/oidc", linkOf(t, beforeJoining, "sign in again").Path,
		"only the provider knows her groups")
	require.NotContains(t, beforeJoining, "did not fit")
}

func TestPagesShowWhoIsSuspended(t *testing.T) {
	t.Parallel()
	h, _ := cloudWithTeam(t)
	require.NotContains(t, h.pageText("/ui/clouds")+h.pageText("/ui/clouds?open=p/c"), "uspended")
	h.suspend(`{"subject":"id-bob","reason":"<lost laptop>"}`)
	require.Regexp(t, "Subject id-bob.*&lt;lost laptop&gt;", h.pageText("/ui/clouds"))
	require.Contains(t, h.pageText("/ui/clouds?open=p/c"), "This person is suspended")
	limited := h.browserOf(person("kim", "operator"))
	require.Equal(t, http.StatusForbidden, h.get("/v1/suspensions", limited).Code)
	require.NotContains(t, h.pageText("/ui/clouds", limited), "id-bob")
	for i := range 30 {
		h.suspend(fmt.Sprintf(`{"email":"p%d@example.org"}`, i))
	}
	require.Contains(t, h.pageText("/ui/clouds"), "6 more are not listed")
	require.Contains(t, h.pageText("/ui/clouds?q=ID-bob"), "Subject id-bob")
}

func TestSuspendedPersonLearnsWhyAndCanSignOut(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	o.node.RaiseFeatureLevel()
	kim := mockoidc.MockUser{Subject: "s-1", Email: "kim@example.org", EmailVerified: true}
	session := cookiesOf(o.visit(kim, "/"))
	o.suspend(`{"email":"kim@example.org"}`)
	back := linkOf(t, o.form(o.visit(kim, confirmPage)), "Return to the terminal")
	require.Equal(t, "Your account kim@example.org is suspended in this cluster. Ask an admin.",
		back.Query().Get("error_description"))

	open := func(path string) string {
		return o.do("", http.MethodGet, path, "", session, header("Accept", browser)).Body.String()
	}
	refusal := open("/my-clouds")
	require.Contains(t, refusal, "@example.org is suspended")
	another := linkOf(t, open(linkOf(t, refusal, "Sign in again").String()), "Use another account")
	require.Equal(t, http.StatusSeeOther, o.do("", http.MethodGet, another.String(), "", session).Code)
}
