package servertest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
)

const otherCloud = "/v2/projects/p/logical-clouds/other"

func withTwoClouds(t *testing.T) *harness {
	t.Helper()
	h := newHarness(t)
	h.node.RaiseFeatureLevel()
	h.withCloud()
	h.ready()
	h.createAsAdmin("/v2/projects/p/logical-clouds",
		`{"metadata":{"name":"other"},"spec":{"namespace":"o","user":{"userName":"jane"},"users":["joe"]}}`)
	return h
}

// userToken creates a token with the role user and further fields.
func (h *harness) userToken(by access.Role, below, fields string) string {
	h.Helper()
	token, hash := access.NewToken()
	w := h.do(by, http.MethodPost, below+"/tokens",
		fmt.Sprintf(`{"name":"u","role":"user","sha256":%q%s}`, hash, fields))
	require.Equal(h, http.StatusOK, w.Code, w.Body)
	return token
}

func TestUserGetsOnlyItsKubeconfig(t *testing.T) {
	t.Parallel()
	h := withTwoClouds(t)
	for _, token := range []string{
		h.userToken(access.RoleOperator, cloudUnderTest, ""), h.userToken(access.RoleAdmin, "/v1", `,"projects":["p"]`),
	} {
		as := withBearer(token)
		requireDecision(t, false, h.do("", http.MethodGet, "/v2/projects/q/logical-clouds/other/kubeconfig", "", as),
			"another project")
		loadKubeconfig(t, h.do("", http.MethodGet, cloudUnderTest+"/kubeconfig", "", as))
		for _, path := range []string{otherCloud + "/kubeconfig", cloudUnderTest + "/kubeconfig?user=joe"} {
			requireDecision(t, false, h.do("", http.MethodGet, path, "", as), path)
		}
		for _, r := range routes() {
			name := r.Method + " " + r.Path
			r.Path = strings.ReplaceAll(r.Path, "{cloud}", "c")
			getsKubeconfig := strings.HasPrefix(name, "GET /v2/") && strings.HasSuffix(name, "/kubeconfig")
			permitted := routeRights[name].roles == "anyone" || name == "GET /v1/cluster" ||
				name == "GET /v1/session" || getsKubeconfig
			requireDecision(t, permitted, h.callRoute(r, "p", as), name)
		}
	}
}

func TestUserDoesNotGetTheDefaultUsersKey(t *testing.T) {
	t.Parallel()
	h := withTwoClouds(t)
	h.do(access.RoleOperator, http.MethodPut, cloudUnderTest,
		`{"metadata":{"name":"c"},"spec":{"namespace":"ns","user":{"userName":"jane"},"users":["joe"]}}`)
	h.act("update")
	joe := withBearer(h.userToken(access.RoleOperator, cloudUnderTest, `,"user":"joe"`))
	for query, want := range map[string]int{
		"":           http.StatusAccepted,
		"?user=":     http.StatusBadRequest,
		"?user=jane": http.StatusForbidden,
	} {
		require.Equal(t, want, h.do("", http.MethodGet, cloudUnderTest+"/kubeconfig"+query, "", joe).Code,
			"only jane has a certificate yet: %q",
			query)
	}
}

func TestUserTokensEndWithTheirUser(t *testing.T) {
	t.Parallel()
	h := withTwoClouds(t)
	exists := func(token string) bool { return h.node.View().Token(idOfToken(token)) != nil }
	elsewhere := h.userToken(access.RoleOperator, cloudUnderTest, "")
	jane := h.userToken(access.RoleOperator, otherCloud, "")
	joe := h.userToken(access.RoleOperator, otherCloud, `,"user":"joe"`)
	h.do(access.RoleOperator, http.MethodPut, otherCloud,
		`{"metadata":{"name":"other"},"spec":{"namespace":"o","user":{"userName":"joe"}}}`)
	require.False(t, exists(jane))
	require.True(t, exists(joe))
	for range fsm.MaxUserTokens {
		joe = h.userToken(access.RoleOperator, otherCloud, "")
	}
	require.True(t, exists(joe))
	require.Len(t, slices.Collect(h.node.View().Tokens("")), 1+fsm.MaxUserTokens)
	require.NoError(t, h.node.View().Check())
	require.Equal(t, http.StatusNotFound, h.do(access.RoleOperator, http.MethodDelete,
		otherCloud+"/tokens/"+idOfToken(elsewhere), "").Code)
	h.do(access.RoleOperator, http.MethodDelete, otherCloud, "")
	require.False(t, exists(joe))
	require.True(t, exists(elsewhere))
}

func TestInvalidUserTokensAreRejected(t *testing.T) {
	t.Parallel()
	body := func(fields string) string {
		return `{"name":"u","sha256":"` + strings.Repeat("ab", 32) + `",` + fields + `}`
	}
	h := newHarness(t)
	h.withCloud()
	const tokens = cloudUnderTest + "/tokens"
	h.node.RaiseFeatureLevel()
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, tokens, body(`"role":"user","user":"eve"`)),
		http.StatusNotFound, problem.NotFound, "")
	for fields, path := range map[string]string{
		`"role":"admin"`:                                 tokens,
		`"role":"user","projects":["q"]`:                 tokens,
		`"role":"user"`:                                  "/v1/tokens",
		`"role":"operator","projects":["p"],"cloud":"c"`: "/v1/tokens",
		`"role":"user","projects":["p"],"user":"jane"`:   "/v1/tokens",
	} {
		require.Equal(t, http.StatusBadRequest,
			h.do(access.RoleAdmin, http.MethodPost, path, body(fields)).Code, fields)
	}
}
