package servertest

import (
	"context"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// teamClusters stands in for the controller, whose part node/clouds tests on Kubernetes.
type teamClusters struct {
	tokenClusters

	onToken func()
	sweeps  []clouds.Sweep
}

func (k *teamClusters) PersonToken(_ context.Context, _ *fsmpb.Certificate, p clouds.Person) (string, error) {
	if k.onToken != nil {
		k.onToken()
	}
	return "token-of-" + p.Subject, nil
}

func (k *teamClusters) SweepSuspendedAfter(_ context.Context, _ *fsm.View, note clouds.NoteHolders) []clouds.Sweep {
	sweeps := slices.Clone(k.sweeps)
	for i := range sweeps {
		if err := note(sweeps[i].Holders); err != nil {
			sweeps[i].Problem = &clouds.Problem{Detail: err.Error()}
		}
		k.sweeps[i].Deleted = 0
	}
	return sweeps
}

// cloudWithTeam has the users jane (with a certificate), web (the group team-web) and bob.
func cloudWithTeam(t *testing.T) (*harness, *teamClusters) {
	t.Helper()
	h := cloudWithPeople(t)
	h.node.Clock = func() int64 { return time.Now().UnixMilli() }
	clusters := &teamClusters{}
	h.change(func(c *api.Config) { c.Clusters = clusters })
	require.Equal(t, http.StatusOK,
		h.changeCloud(`"users":["web","bob"],"identities":{"web":{"group":"team-web"},"bob":{"subject":"id-bob"}}`))
	h.act("update")
	for _, reference := range h.cloud().GetPlan().GetReferences() {
		h.observeCertificate(reference, fsmpb.CertificateObservation_KIND_APPLIED)
	}
	return h, clusters
}

func member(name string, groups ...string) access.User {
	u := person(name, "user")
	u.Groups = append(u.Groups, groups...)
	return u
}

func (h *harness) suspend(body string) wire.SuspensionResult {
	h.Helper()
	return read[wire.SuspensionResult](h.T, h.do(access.RoleAdmin, http.MethodPost, "/v1/suspensions", body))
}

func (h *harness) disclosures() (n int) {
	for a := range h.node.View().Audit(0) {
		if a.GetAction() == "kubeconfig.disclose" {
			n++
		}
	}
	return n
}

func TestTeamMemberGetsOwnTokenAndAuditRecord(t *testing.T) {
	t.Parallel()
	h, _ := cloudWithTeam(t)
	browser := h.browserOf(member("nina", "other", "team-web"))
	require.Equal(t, "team-web", read[wire.OwnClouds](t, h.get("/v1/session/clouds", browser)).Clouds[0].Group)
	before := h.disclosures()
	for _, nina := range []requestOption{browser, browser, withBearer(h.commandLineOf(browser))} {
		require.Contains(t, h.kubeconfig(ofR1, nina).Body.String(), "token-of-id-nina")
		require.Equal(t, http.StatusForbidden, h.kubeconfig(ofR1+"?user=bob", nina).Code)
	}
	follower := newHarness(t, withPeople(t), func(c *api.Config) {
		c.HTTP.Members = inProcess(h.server.ServeForwarded)
	})
	follower.node.becomeFollower("node-b", "https://b.example:7400")
	require.Equal(t, http.StatusOK, follower.kubeconfig(ofR1, browser).Code)
	require.Equal(t, before+1, h.disclosures())
	h.kubeconfig(ofR1, h.browserOf(member("nina", "team-web")))
	h.kubeconfig(ofR1, h.browserOf(member("omar", "team-web")))
	require.Equal(t, before+3, h.disclosures())

	for _, group := range []string{"", "Team-web", "team-we", "team-web2"} {
		require.Contains(t, h.kubeconfig(ofR1, h.browserOf(member("paul", group))).Body.String(),
			"sign in again", group)
	}
	require.Equal(t, http.StatusOK, h.changeCloud(`"users":["web"],"identities":{"web":{"group":"other"}}`))
	require.Equal(t, http.StatusForbidden, h.kubeconfig(ofR1, browser).Code)
}

func TestCloudsCannotOverflowASession(t *testing.T) {
	t.Parallel()
	h, _ := cloudWithTeam(t)
	nina := person("nina", "viewer")
	for c := range 10 {
		cloud := &fsmpb.LogicalCloud{
			Project: "p", Metadata: &fsmpb.Metadata{Name: fmt.Sprint("a", c)}, Namespace: "n", User: "ci",
			Identities: &fsmpb.Identities{Users: map[string]*fsmpb.Identity{}},
		}
		for u := range 50 {
			user := fmt.Sprint("u", u)
			group := fmt.Sprintf("%0250d-%d", c, u)
			cloud.Users = append(cloud.Users, user)
			cloud.Identities.Users[user] = &fsmpb.Identity{Group: group}
			nina.Groups = append([]string{group}, nina.Groups...)
		}
		put := &fsmpb.PutObject{Object: &fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: cloud}}}
		_, err := h.node.Propose(t.Context(), fsmpb.NewCommand(put))
		require.NoError(t, err)
	}
	nina.Groups = append(nina.Groups, "team-web", "named-by-no-cloud")
	crowded := h.browserOf(nina)
	require.Equal(t, "viewer", read[wire.Session](t, h.get("/v1/session", crowded)).Role)
	require.InDelta(t, 501-165, read[wire.OwnClouds](t, h.get("/v1/session/clouds", crowded)).OmittedGroups, 10)
	require.Contains(t, h.kubeconfig(ofR1, crowded).Body.String(), "keysteward login --prefer-cloud p/c")
	require.Regexp(t, "(?s)of your groups did not fit.*--prefer-cloud", h.pageText("/my-clouds", crowded))

	nina.WantedCloud = "p/c"
	require.Equal(t, http.StatusOK, h.kubeconfig(ofR1, withBearer(h.commandLineOf(h.browserOf(nina)))).Code)
}

func TestSuspensionEndsEverySession(t *testing.T) {
	t.Parallel()
	h, clusters := cloudWithTeam(t)
	unverified := access.User{Subject: "id-2", UnverifiedEmail: "Kim@example.org", Groups: []string{"user", "team-web"}}
	admin := h.browserOf(person("kim", "admin"))
	bob := h.browserOf(person("bob", "user"))
	sessions := []requestOption{admin, withBearer(h.commandLineOf(admin)), h.browserOf(unverified), bob}
	code := h.codeOf(admin)
	version := h.kubeconfigVersion(bob)

	holders := []clouds.Person{
		{Subject: "id-kim", Email: "Kim@example.org"},
		{Subject: "id-other", Email: "other@example.org"},
	}
	clusters.sweeps = []clouds.Sweep{
		{Deleted: 2, Holders: holders},
		{Provider: "cp", Cluster: "far", Deleted: 1, Holders: holders, Problem: &clouds.Problem{Detail: "timeout"}},
	}
	result := h.suspend(`{"email":"KIM@example.org","reason":"left"}`)
	require.Equal(t, 3, result.DeletedAccounts)
	require.Equal(t, []string{"id-kim"}, result.Subjects)
	require.Equal(t, []wire.PendingCluster{{Provider: "cp", Cluster: "far", Reason: "timeout"}}, result.Pending)
	h.suspend(`{"subject":"id-bob"}`)
	for _, session := range sessions {
		for _, r := range routes() {
			if name := r.Method + " " + r.Path; routeRights[name].roles != "anyone" {
				require.Contains(t, []int{http.StatusForbidden, http.StatusUnauthorized},
					h.callRoute(r, "default", session).Code, name)
			}
		}
	}
	require.Contains(t, h.redeem(code, codeVerifier).Body.String(), "kim@example.org is suspended")
	require.Equal(t, http.StatusConflict, h.kubeconfig(ofR1+"?user=bob").Code, "nor does an operator get his token")
	require.Len(t, read[wire.Suspensions](t, h.get("/v1/suspensions")).Suspensions, 2)

	lift := func(body string) int {
		return h.do(access.RoleAdmin, http.MethodPost, "/v1/suspensions/lift", body).Code
	}
	require.Equal(t, http.StatusNotFound, lift(`{"email":"bob@example.org"}`))
	require.Equal(t, http.StatusBadRequest, lift(`{"email":"Bob <bob@example.org>"}`))
	require.Equal(t, http.StatusOK, lift(`{"subject":"id-bob"}`))
	require.NotEqual(t, version, h.kubeconfigVersion(h.browserOf(person("bob", "user"))),
		"the token in his cache is dead")
}

func (h *harness) kubeconfigVersion(as requestOption) string {
	h.Helper()
	r := httptest.NewRequest(http.MethodHead, cloudUnderTest+ofR1, nil)
	as(r)
	w := httptest.NewRecorder()
	h.server.Handler().ServeHTTP(w, r)
	require.Equal(h, http.StatusOK, w.Code)
	return w.Header().Get("ETag")
}

func TestTokenIsWithheldIfThePersonIsSuspendedMeanwhile(t *testing.T) {
	t.Parallel()
	h, clusters := cloudWithTeam(t)
	nina := h.browserOf(member("nina", "team-web"))
	clusters.onToken = func() { h.suspend(`{"subject":"id-nina"}`) }
	w := h.kubeconfig(ofR1, nina)
	require.Equal(t, http.StatusForbidden, w.Code)
	require.NotContains(t, w.Body.String(), "token-of")
}

func TestRolesFileEntriesCombineOnlyOnRequest(t *testing.T) {
	t.Parallel()
	users, err := access.OpenUserRoles(texttest.File(t, `{"users":[
		{"group":"plain","role":"operator","projects":["plain"]},
		{"group":"a","role":"operator","projects":["a"],"combine":true},
		{"group":"b","role":"operator","projects":["b","a"],"combine":true},
		{"group":"c","role":"operator","projects":["c"]},
		{"group":"odd","role":"viewer","projects":["viewed"]},
		{"group":"odd","role":"admin","projects":["administered"]},
		{"group":"odd","role":"operator"},
		{"group":"odd","role":"operator","namespaces":["n"]},
		{"group":"odd","role":"operator","projects":["both"],"namespaces":["n"]}]}`), nil)
	require.NoError(t, err)
	h := newHarness(t, withPeople(t), func(c *api.Config) { c.Access.Users = users })
	for want, groups := range map[string][]string{
		"operator [a b c] []": {"c", "b", "a"},
		"operator [a c] []":   {"a", "c"},
		"operator [plain] []": {"plain", "a", "b"},
		"operator [a] []":     {"a", "odd"},
	} {
		s := read[wire.Session](t, h.get("/v1/session", h.browserOf(access.User{Subject: "lead", Groups: groups})))
		require.Equal(t, want, fmt.Sprint(s.Role, " ", s.Projects, " ", s.Namespaces))
	}
}

func TestUserNameIsQuotedForTheShell(t *testing.T) {
	t.Parallel()
	h, _ := cloudWithTeam(t)
	const named = `"users":["$(it's)"],"identities":{"$(it's)":`
	require.Equal(t, http.StatusBadRequest, h.changeCloud(named+`{"group":"team-web"}}`))
	require.Equal(t, http.StatusOK, h.changeCloud(named+`{"subject":"id-bob"}}`))
	h.act("update")
	page := html.UnescapeString(h.get("/my-clouds", h.browserOf(person("bob", "user"))).Body.String())
	require.Contains(t, page, `'$(it'\''s)@r1/p/c'`)
	require.NotContains(t, page, `$(it's)@r1`)
}
