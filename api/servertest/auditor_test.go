package servertest

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestAuditorNeedsFeatureLevel13(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.SplitLevel}))
	token, body := newToken(t, func(b *wire.NewToken) {
		*b = wire.NewToken{Name: "eve", Role: wire.TokenRoleAuditor, Sha256: b.Sha256}
	})
	const why = "the role auditor needs feature level 13, the cluster has 12: upgrade all members"
	w := h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens", body)
	require.Contains(t, requireProblem(t, w, http.StatusConflict, problem.FeatureLevel, "").Detail, why)
	configured := []requestOption{withBearer(h.tokens[access.RoleAuditor]), withRoleCertificate(access.RoleAuditor)}
	for _, as := range configured {
		require.Contains(t, requireProblem(t, h.get("/v1/audit", as), 409, problem.FeatureLevel, "").Detail, why)
	}

	h.node.RaiseFeatureLevel()
	read[wire.Token](t, h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens", body))
	for _, as := range append(configured, withBearer(token)) {
		require.NotEmpty(t, read[wire.AuditPage](t, h.get("/v1/audit", as)).Records)
	}
}

func TestAuditorSeesWhatAdminsSee(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.RaiseFeatureLevel()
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
	h.node.RaiseFeatureLevel()
	forPod := func(r *http.Request) { r.SetBasicAuth("u1", h.tokens[access.RoleAuditor]) }
	require.ErrorContains(t, h.askSigner(forPod), "has the role auditor, which does not permit this")
	require.NoError(t, h.askSigner(withRoleCertificate(access.RoleAuditor)), "it may list keys, like a viewer")
}
