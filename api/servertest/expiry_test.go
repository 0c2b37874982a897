package servertest

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

const oneDay = 24 * time.Hour

// tokenOfPod creates a token for a pod in the namespace "staking" that is valid for 90 days.
func (h *harness) tokenOfPod(pod string, pools ...string) string {
	token, body := newToken(h.T, func(b *wire.NewToken) {
		*b = wire.NewToken{
			Name:       "of-" + pod,
			Role:       wire.TokenRolePod,
			Namespaces: []string{"staking"},
			Pod:        pod,
			MaxKeys:    1,
			Pools:      pools,
			Sha256:     b.Sha256,
			Expires:    time.Now().Add(90 * oneDay),
		}
	})
	read[wire.Token](h.T, h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens", body))
	return token
}

// askSigner authenticates a request as the remote signer does.
func (h *harness) askSigner(as requestOption) error {
	r := httptest.NewRequestWithContext(h.Context(), http.MethodGet, "/", nil)
	as(r)
	_, err := h.holders.Authenticate(r)
	return err
}

func (h *harness) extend(extension wire.TokenExtension) *httptest.ResponseRecorder {
	body, err := json.Marshal(extension)
	require.NoError(h, err)
	return h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens/extend", string(body))
}

// withReports exchanges reports with the given other members for a few seconds.
func (h *harness) withReports(own facts.Report, others inProcess) (reports *facts.Reports, exchange func()) {
	own.ID = "node-a"
	reports = facts.NewReports(func() facts.Report { return own }, others)
	h.change(func(c *api.Config) { c.Overview.Reports = reports })
	return reports, func() {
		ctx, cancel := context.WithTimeout(h.Context(), 3*time.Second)
		defer cancel()
		reports.Run(ctx, h.node.Status)
	}
}

func TestPodTokenExpiryWarnsUntilExtended(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		token := h.tokenOfPod("v1")
		id := idOfToken(token)
		expires := time.Now().Add(90 * oneDay)
		h.advance(75*oneDay - time.Second)
		h.requireAttention("")
		require.Zero(h, h.metric("token_expiry_timestamp_seconds", id))
		h.advance(time.Second)
		it := h.requireAttention("token-expiring", h.limitedToken(access.RoleViewer, []string{"staking"}, nil))[0]
		require.Equal(h, "Token of-v1 of pod staking/v1 expires soon", it.Title)
		require.Equal(h, "keysteward tokens extend "+id, it.Command)
		require.InDelta(h, expires.Unix(), h.metric("token_expiry_timestamp_seconds", id), 0)
		h.requireAttention("", h.limitedToken(access.RoleViewer, []string{"other"}, nil))

		h.advance(15 * oneDay)
		require.Contains(h, h.requireAttention("token-expiring")[0].Title, "has expired")
		require.ErrorContains(h, h.askSigner(withBearer(token)), "token of-v1 of pod staking/v1 expired at "+
			expires.UTC().Format(time.RFC3339)+": an admin can extend it with keysteward tokens extend "+id)
		h.requireAttention("token-expired")
		require.Contains(h, h.get("/ui/overview").Body.String(), "Token of-v1 of pod staking/v1 has expired")

		extension := wire.TokenExtension{IDs: []string{id}, Expires: time.Now().Add(60 * oneDay)}
		extended := read[wire.TokenList](h.T, h.extend(extension))
		require.WithinDuration(h, time.Now(), extended.Tokens[0].Extended, time.Second)
		require.NoError(h, h.askSigner(withBearer(token)))
		h.advance(50*oneDay - time.Second)
		require.Equal(h, extended, read[wire.TokenList](h.T, h.extend(extension)), "a repetition changes nothing")
		h.requireAttention("")
		h.advance(time.Minute)
		h.requireAttention("token-expiring")
		h.advance(30 * oneDay)
		h.requireAttention("") // No pod has missed it for a third of its life.
	})
}

func TestTokensOfPodsShareAnItem(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		for i := range 7 {
			h.tokenOfPod(fmt.Sprint("v", i))
		}
		h.advance(80 * oneDay)
		items := h.requireAttention("token-expiring")
		require.Len(h, items, 1)
		require.Contains(h, items[0].Text, "of-v0, of-v1, of-v2, of-v3, of-v4 and 2 more")
		require.Equal(h, "keysteward tokens extend --all-pods --namespace staking", items[0].Command)
		h.node.restored()
		h.requireAttention("restore-unconfirmed")
	})
}

func TestTokenExpiryWarnsOnlyOfLongLivedTokensInUse(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		use := func(token string) { require.Equal(h, http.StatusOK, h.get("/v1/cluster", withBearer(token)).Code) }
		expires := time.Now().Add(90 * oneDay)
		h.state("unused", access.RoleViewer, expires)
		use(h.state("abandoned", access.RoleViewer, expires))
		monthly := h.state("monthly", access.RoleViewer, expires, "team")
		login := h.state("login", access.RoleAdmin, time.Now().Add(12*time.Hour))
		h.advance(11 * time.Hour)
		use(login)
		h.requireAttention("")
		h.advance(60 * oneDay)
		use(monthly)
		h.advance(15 * oneDay)
		items := h.requireAttention("token-expiring")
		require.Len(h, items, 1)
		require.Equal(h, "Token monthly expires soon", items[0].Title)
		h.requireAttention("token-expiring", withBearer(monthly))
		h.requireAttention("", h.limitedToken(access.RoleViewer, []string{"team"}, nil))
		h.revoke(monthly)
		h.requireAttention("")
	})
}

func TestUnusedTokenOfAnEjectorDoesNotEndUnannounced(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.RaiseFeatureLevel()
		h.node.Must(fsmpb.NewCommand(&fsmpb.CreateToken{Token: &fsmpb.Token{
			Name: "ejector", Role: string(access.RoleOperator), Pools: []string{"default"}, Sha256: make([]byte, 32),
			ExpiresWallMs: time.Now().Add(90 * oneDay).UnixMilli(),
		}}))
		h.advance(74 * oneDay)
		h.requireAttention("")
		h.advance(6 * oneDay)
		it := h.requireAttention("token-expiring")[0]
		require.Equal(h, "Token ejector expires soon", it.Title)
		require.Contains(h, it.Action, "--expires-in 0")
		h.advance(41 * oneDay)
		h.requireAttention("")
	})
}

func TestTokenExpiryWarnsOfTheTokenFile(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		token, hash := access.NewToken()
		file := filepath.Join(h.TempDir(), "tokens.json")
		text := fmt.Sprintf(`{"tokens":[{"name":"a","role":"viewer","sha256":%q,"expires":%q}]}`,
			hash, time.Now().Add(16*oneDay).Format(time.RFC3339))
		require.NoError(h, os.WriteFile(file, []byte(text), 0o600))
		tokens, err := access.OpenTokens(file, nil)
		require.NoError(h, err)
		h.change(func(c *api.Config) { c.Access.Tokens = tokens })
		require.Empty(h, h.overview(withBearer(token)).Attention.Items)
		h.advance(oneDay)
		it := h.overview(withBearer(token)).Attention.Items[0]
		require.Contains(h, it.Action, "--token-hashes")
		require.Empty(h, it.Command)
	})
}

func TestTokenUseIsReportedBetweenMembers(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		token := h.state("ci", access.RoleViewer, time.Now().Add(90*oneDay))
		h.advance(80 * oneDay)
		reports, _ := h.withReports(facts.Report{}, http.NotFound)
		h.get("/v1/cluster", withBearer(token))
		// In each round a node without memory hears only from the node of the round before.
		for range 2 {
			w := httptest.NewRecorder()
			reports.ServeHTTP(w, httptest.NewRequest(http.MethodPost, facts.ReportPath, nil))
			other := read[facts.Report](h.T, w)
			other.ID = "node-b"
			var exchange func()
			reports, exchange = h.withReports(facts.Report{}, func(w http.ResponseWriter, r *http.Request) {
				if r.Host == "c:7500" {
					http.NotFound(w, r)
					return
				}
				_ = json.NewEncoder(w).Encode(other)
			})
			h.requireAttention("")
			exchange()
			h.requireAttention("token-expiring")
		}
	})
}

func TestUnservedKeysNameTheExpiredToken(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		token := h.tokenOfPod("v1", "default")
		h.advance(90*oneDay + time.Second)
		coverage := []shares.Coverage{{Pool: "default", Unserved: 2}, {Pool: "other", Unserved: 2}}
		_, exchange := h.withReports(facts.Report{Coverage: coverage}, http.NotFound)
		exchange()
		h.advance(time.Minute)
		require.Contains(h, h.requireAttention("keys-unserved token-expiring")[0].Action,
			"add pods", "no pod sends the token")
		require.Error(h, h.askSigner(withBearer(token)))
		items := h.requireAttention("token-expired keys-unserved")
		require.Equal(h, "Extend the expired token of-v1.", items[1].Action)
		require.Equal(h, "keysteward tokens extend "+idOfToken(token), items[1].Command)
		require.Contains(h, items[2].Action, "add pods", "the token is not valid for this pool")
	})
}

func TestValidatorCertificateExpiryWarns(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		as := withCertificate(&x509.Certificate{
			SerialNumber: big.NewInt(7),
			Subject:      pkix.Name{CommonName: "uid-1", Organization: []string{"keysteward:operator"}},
			NotBefore:    time.Now(),
			NotAfter:     time.Now().Add(90 * oneDay),
		})
		_, exchange := h.withReports(facts.Report{}, http.NotFound)
		for _, step := range []struct {
			after time.Duration
			codes string
		}{{74 * oneDay, ""}, {oneDay, "client-certificate"}} {
			h.advance(step.after)
			require.NoError(h, h.askSigner(as))
			exchange()
			h.requireAttention(step.codes)
		}
		h.advance(10 * time.Minute)
		exchange()
		h.requireAttention("")
	})
}

func TestInvalidTokenExtensionsAreRefused(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	ids := []string{idOfToken(h.state("ci", access.RoleViewer, time.Now().Add(time.Hour)))}
	forever := wire.TokenExtension{IDs: ids, NeverExpires: true}
	require.Contains(t, h.extend(forever).Body.String(), "upgrade all members")
	h.node.RaiseFeatureLevel()
	for _, c := range []struct {
		field     string
		extension wire.TokenExtension
	}{
		{"ids", wire.TokenExtension{IDs: []string{}, NeverExpires: true}},
		{"ids", wire.TokenExtension{IDs: []string{"ci"}, NeverExpires: true}},
		{"expires", wire.TokenExtension{IDs: ids}},
		{"expires", wire.TokenExtension{IDs: ids, Expires: time.Now().Add(-time.Second)}},
		{"expires", wire.TokenExtension{IDs: ids, Expires: time.Now().Add(oneDay), NeverExpires: true}},
	} {
		requireProblem(t, h.extend(c.extension), http.StatusBadRequest, problem.InvalidField, c.field)
	}
	requireProblem(t, h.extend(wire.TokenExtension{IDs: []string{"0000000000000000"}, NeverExpires: true}),
		http.StatusNotFound, problem.NotFound, "")
	require.Zero(t, read[wire.TokenList](t, h.extend(forever)).Tokens[0].Expires)
}
