package servertest

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
)

var assignableRoles = append(slices.Clone(tokenRoles), access.RoleAuditor)

// addAuditor raises the feature level, and creates the token for requests with the role auditor.
func (h *harness) addAuditor() {
	h.node.RaiseFeatureLevel()
	h.tokens[access.RoleAuditor] = h.state("the-auditor", access.RoleAuditor, time.Time{})
}

// withAuditorInFile replaces the token file by one that has only this token, as an auditor's.
func withAuditorInFile(t *testing.T, sha256 string) func(*api.Config) {
	t.Helper()
	text, err := access.TokenFile("eve", access.RoleAuditor, sha256)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "tokens.json")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	tokens, err := access.OpenTokens(path, nil)
	require.NoError(t, err)
	return func(c *api.Config) { c.Access.Tokens = tokens }
}

func TestAuditorCanHaveAnyKindOfCredential(t *testing.T) {
	t.Parallel()
	inFile, hash := access.NewToken()
	h := newHarness(t, withAuditorInFile(t, hash))
	h.tokens[access.RoleAdmin] = h.state("the-admin", access.RoleAdmin, time.Time{})
	token, body := newToken(t, func(b *wire.NewToken) {
		*b = wire.NewToken{Name: "eve", Role: wire.TokenRoleAuditor, Sha256: b.Sha256}
	})
	configured := []requestOption{withBearer(inFile), withRoleCertificate(access.RoleAuditor)}
	h.node.RaiseFeatureLevel()
	read[wire.Token](t, h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens", body))
	for _, as := range append(configured, withBearer(token)) {
		require.NotEmpty(t, read[wire.AuditPage](t, h.do("", http.MethodGet, "/v1/audit", "", as)).Records)
	}
}

func TestAuditorSeesWhatAdminsSee(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.addAuditor()
	h.assignKeys("web", "u1", 1)
	limited := withBearer(h.state("limited", access.RoleAuditor, time.Time{}, "default"))
	auditor := withBearer(h.tokens[access.RoleAuditor])
	key := "/v1/keys/" + read[wire.KeyPage](t, h.get("/v1/keys")).Keys[0].Pubkey

	require.Positive(t, read[wire.Key](t, h.get(key, auditor)).Ordinal)
	require.Contains(t, h.get("/v1/activity", auditor).Body.String(), "token.create")
	require.Contains(t, h.get("/ui/activity", h.signIn(auditor)).Body.String(), "/v1/audit")

	require.Zero(t, read[wire.Key](t, h.get(key, limited)).Ordinal)
	require.NotContains(t, h.get("/v1/activity", limited).Body.String(), "token.create")
	require.NotContains(t, h.get("/ui/activity", h.signIn(limited)).Body.String(), "/v1/audit")
}

func TestAuditorCannotSign(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.addAuditor()
	forPod := func(r *http.Request) { r.SetBasicAuth("u1", h.tokens[access.RoleAuditor]) }
	require.ErrorContains(t, h.askSigner(forPod), "has the role auditor, which does not permit this")
	require.NoError(t, h.askSigner(withRoleCertificate(access.RoleAuditor)), "it may list keys, like a viewer")
}
