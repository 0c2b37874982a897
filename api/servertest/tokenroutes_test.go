package servertest

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func newToken(t *testing.T, change func(*wire.NewToken)) (token, body string) {
	t.Helper()
	token, hash := access.NewToken()
	b := wire.NewToken{Name: "ci", Role: wire.TokenRoleViewer, Sha256: hash}
	if change != nil {
		change(&b)
	}
	text, err := json.Marshal(b)
	require.NoError(t, err)
	return token, string(text)
}

func TestRevokedTokenIsRejected(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	token, body := newToken(t, func(b *wire.NewToken) { b.Expires = time.Now().Add(time.Hour) })
	ask := func() int { return h.do("", http.MethodGet, "/v1/cluster", "", withBearer(token)).Code }
	require.Equal(t, http.StatusUnauthorized, ask())
	w := h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens", body)
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	created := read[wire.Token](t, w)
	hash := sha256.Sum256([]byte(token))
	require.Equal(t, hex.EncodeToString(hash[:8]), created.ID)
	require.Equal(t, "the-admin", created.CreatedBy)
	require.NotContains(t, w.Body.String(), hex.EncodeToString(hash[:]), "not even the hash is shown")
	require.Equal(t, http.StatusOK, ask())
	require.Equal(t, http.StatusOK,
		h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens", body).Code, "it may be repeated")
	requireProblem(t,
		h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens", strings.Replace(body, "viewer", "admin", 1)),
		http.StatusConflict, problem.TokenExists, "")

	list := read[wire.TokenList](t, h.do(access.RoleAdmin, http.MethodGet, "/v1/tokens", ""))
	require.NotZero(t, list.Tokens[0].LastUsed)
	created.LastUsed = list.Tokens[0].LastUsed
	require.Equal(t, []wire.Token{created}, list.Tokens)

	h.node.becomeFollower("node-b", "https://b.example:7400")
	require.Equal(t, http.StatusOK, ask(), "every node knows it")
	h.node.becomeFollower("", "")
	require.Equal(t, http.StatusOK, ask(), "without a leader, too")
	h = leadAgain(h)
	require.Equal(t, http.StatusNoContent, h.do(access.RoleAdmin, http.MethodDelete, "/v1/tokens/"+created.ID, "").Code)
	require.Equal(t, http.StatusUnauthorized, ask())
	requireProblem(t, h.do(access.RoleAdmin, http.MethodDelete, "/v1/tokens/"+created.ID, ""),
		http.StatusNotFound, problem.NotFound, "")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodDelete, "/v1/tokens/KST", ""),
		http.StatusBadRequest, problem.InvalidField, "id")
}

// leadAgain makes the node lead again.
func leadAgain(h *harness) *harness {
	h.node.mu.Lock()
	defer h.node.mu.Unlock()
	h.node.status.IsLeader = true
	h.node.status.LeaderID = "node-a"
	return h
}

func TestInvalidTokensAreRejected(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	for field, change := range map[string]func(*wire.NewToken){
		"sha256":     func(b *wire.NewToken) { b.Sha256 = "kst_" + b.Sha256[4:] },
		"name":       func(b *wire.NewToken) { b.Name = "a b" },
		"role":       func(b *wire.NewToken) { b.Role = "root" },
		"namespaces": func(b *wire.NewToken) { b.Namespaces = []string{"a", "a"} },
		"projects":   func(b *wire.NewToken) { b.Projects = make([]string, fsm.MaxTokenLimits+1) },
		"expires":    func(b *wire.NewToken) { b.Expires = time.Now().Add(-time.Second) },
	} {
		_, body := newToken(t, change)
		requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens", body),
			http.StatusBadRequest, problem.InvalidField, field)
	}
	for _, list := range []string{`[1]`, `["a",{"b":1}]`, `{"a":"b"}`, `"a"`, `["a"`, `[["a"]]`} {
		w := h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens",
			`{"name":"a","role":"viewer","sha256":"x","namespaces":`+list+`}`)
		require.Equal(t, http.StatusBadRequest, w.Code, "%s: %s", list, w.Body)
	}
	require.Zero(t, h.node.proposals())
}

func TestTokensExpireByTheClock(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := newHarness(t)
		file := filepath.Join(t.TempDir(), "tokens.json")
		inFile, hash := access.NewToken()
		expires := time.Now().Add(time.Minute)
		text, err := json.Marshal(map[string]any{
			"tokens": []any{map[string]any{"name": "a", "role": access.RoleViewer, "sha256": hash, "expires": expires}},
		})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, text, 0o600))
		tokens, err := access.OpenTokens(file, nil)
		require.NoError(t, err)
		h.change(func(c *api.Config) { c.Access.Tokens = tokens })
		for _, token := range []string{inFile, h.state("b", access.RoleViewer, expires)} {
			require.Equal(t, http.StatusOK, h.do("", http.MethodGet, "/v1/cluster", "", withBearer(token)).Code)
		}
		<-time.After(time.Minute)
		for _, token := range []string{inFile, h.state("c", access.RoleViewer, expires)} {
			p := requireProblem(t, h.do("", http.MethodGet, "/v1/cluster", "", withBearer(token)),
				http.StatusUnauthorized, problem.Unauthenticated, "")
			require.Contains(t, p.Detail, "expired")
		}
		h.server.Stop()
	})
}

// The caller is limited to one namespace.
func TestLimitedCallersSeeOnlyTheirOwn(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	ours := h.assignKeys("web", "u1", 2)
	body := `{"namespace":"other","pod":"db","podUid":"u2","keys":1}`
	require.Equal(t, http.StatusAccepted, h.do(access.RoleOperator, http.MethodPost, "/v1/allocations", body).Code)
	h.node.finish()
	theirs := read[wire.Allocation](t, h.do(access.RoleOperator, http.MethodPost, "/v1/allocations", body))
	require.Equal(t, http.StatusAccepted,
		h.do(access.RoleOperator, http.MethodPost, "/v1/allocations",
			`{"namespace":"third","pod":"x","podUid":"u3","keys":1}`).Code)
	h.node.generate()

	limited := withBearer(h.state("limited", access.RoleViewer, time.Time{}, "default", "third"))
	get := func(path string, more ...requestOption) string {
		w := h.do("", http.MethodGet, path, "", append(more, limited)...)
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		return w.Body.String()
	}
	for _, path := range []string{"/v1/allocations", "/assignments", "/allocations", "/v1/keys", "/v1/deposits"} {
		for _, accept := range []string{"application/json", "text/html", "text/plain"} {
			text := get(path, header("Accept", accept))
			require.NotContains(t, text, theirs.Keys[0], path)
			require.NotContains(t, text, "other", path)
			require.Contains(t, text, ours.Keys[0], path)
			require.Contains(t, text, ours.Keys[1], path)
		}
	}
	var keys wire.KeyPage
	require.NoError(t, json.Unmarshal([]byte(get("/v1/keys")), &keys))
	require.Equal(t, map[string]int64{"held": 2, "depositing": 1}, keys.Counts)
	var deposits wire.DepositPage
	require.NoError(t, json.Unmarshal([]byte(get("/v1/deposits")), &deposits))
	require.Equal(t, map[string]int64{"final": 2, "planned": 1}, deposits.Counts)
	require.Empty(t, deposits.Accounts, "funds belong to the whole cluster")
	require.Contains(t, get("/assignments", header("Accept", "text/html")), "third")

	for _, path := range []string{"/v1/keys/", "/v1/deposits/"} {
		get(path + ours.Keys[0])
		w := h.do("", http.MethodGet, path+theirs.Keys[0], "", limited)
		requireProblem(t, w, http.StatusNotFound, problem.NotFound, "")
	}
	require.Equal(t, http.StatusNoContent,
		h.do(access.RoleOperator, http.MethodDelete,
			"/v1/allocations/default/web?fence="+strconv.FormatInt(ours.Fence, 10), "").Code)
	require.NoError(t, json.Unmarshal([]byte(get("/v1/keys")), &keys))
	require.Len(t, keys.Keys, 1, "one is free, the other went to the waiting pod")
	require.Equal(t, "third", keys.Keys[0].Holder.Namespace)
}
