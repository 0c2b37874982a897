package servertest

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqcache"
	"github.com/keysteward/keysteward/node/ethereum/pqcache/pqcachetest"
)

func (h *harness) addCacheKey(pool string, k pqcachetest.Key) pqcachetest.Key {
	h.Helper()
	if pool != "" {
		h.admin(http.MethodPut, "/v1/pools/"+pool, external+"}", http.StatusOK)
	}
	for _, cmd := range k.Import(pool) {
		h.node.Must(cmd)
	}
	return k
}

func cacheTarget(k pqcachetest.Key, tree string) string {
	return "/v1/pq/caches/" + k.PublicKey.String() + "/" + tree
}

func (h *harness) sendCache(target string, content []byte, options ...requestOption) *httptest.ResponseRecorder {
	h.Helper()
	options = append([]requestOption{header("Content-Type", wire.PQCacheType)}, options...)
	return h.do(access.RoleAdmin, http.MethodPut, target, string(content), options...)
}

func TestCacheIsUploadedAndDownloaded(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	k := h.addCacheKey("", pqcachetest.Small(1))
	xmss, vrf := cacheTarget(k, "xmss"), cacheTarget(k, "vrf")
	content := k.Cache(leanxmss.XMSS)
	missing := func() []wire.PQCache {
		return read[wire.PQCacheList](t, h.admin(http.MethodPost, "/v1/pq/missing-caches", "{}", http.StatusOK)).Caches
	}
	requireProblem(t, h.sendCache(cacheTarget(pqcachetest.Small(2), "xmss"), content), 404, problem.NotFound, "")
	requireProblem(t, h.sendCache(vrf, k.Cache(leanxmss.VRF)), 400, problem.InvalidField, "vrfRoot")
	requireProblem(t, h.sendCache(xmss, content[:20]), 400, problem.MalformedBody, "")
	tooLong := append(k.Cache(leanxmss.XMSS), 0)
	requireProblem(t, h.sendCache(xmss, tooLong), 413, problem.BodyTooLarge, "")
	chunked := func(r *http.Request) { r.ContentLength = -1 }
	requireProblem(t, h.sendCache(xmss, tooLong, chunked), 400, problem.MalformedBody, "")
	requireProblem(t, h.sendCache(xmss, content, header("Content-Type", "text/plain")),
		415, problem.UnsupportedMedia, "Content-Type")
	require.Equal(t, http.StatusNoContent, h.sendCache(xmss, content).Code)
	requireProblem(t, h.do(access.RoleAdmin, http.MethodGet, xmss, ""), 409, problem.CacheMissing, "")

	h.node.Must(k.StoreTrees())
	require.Len(t, missing(), 1)
	require.Equal(t, k.VRFRoot.String(), missing()[0].Root)
	requireProblem(t, h.do(access.RoleAdmin, http.MethodGet, vrf, ""), 409, problem.CacheMissing, "")
	require.Equal(t, http.StatusNoContent, h.sendCache(vrf+"?vrfRoot="+k.VRFRoot.String(), k.Cache(leanxmss.VRF)).Code)
	require.Empty(t, missing())

	damaged, otherRoot := k.Cache(leanxmss.XMSS), k
	damaged[20]++
	otherRoot.PublicKey[30]++
	requireProblem(t, h.sendCache(xmss, damaged), 400, problem.MalformedBody, "")
	requireProblem(t, h.sendCache(cacheTarget(otherRoot, "xmss"), content), 409, problem.WrongState, "")
	require.Equal(t, content, h.admin(http.MethodGet, xmss, "", http.StatusOK).Body.Bytes())
}

func TestOwnerReachesOnlyTheCachesOfHerPool(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	own, other := h.addCacheKey("a", pqcachetest.Small(1)), h.addCacheKey("b", pqcachetest.Small(2))
	h.node.Must(own.StoreTrees())
	h.node.Must(other.StoreTrees())
	owner := h.ofPool("a")
	for _, w := range []*httptest.ResponseRecorder{
		h.do("", http.MethodGet, "/v1/pq/caches", "", owner),
		h.do("", http.MethodPost, "/v1/pq/missing-caches", "{}", owner),
	} {
		caches := read[wire.PQCacheList](t, w).Caches
		require.Len(t, caches, 2)
		require.Equal(t, httpserver.Hex(own.Pubkey), caches[1].Pubkey)
	}
	require.Equal(t, http.StatusNoContent, h.sendCache(cacheTarget(own, "xmss"), own.Cache(leanxmss.XMSS), owner).Code)
	for _, w := range []*httptest.ResponseRecorder{
		h.sendCache(cacheTarget(other, "xmss"), other.Cache(leanxmss.XMSS), owner),
		h.do("", http.MethodGet, cacheTarget(other, "xmss"), "", owner),
		h.do("", http.MethodPost, "/v1/pq/missing-caches", `{"pubkeys":["`+httpserver.Hex(other.Pubkey)+`"]}`, owner),
	} {
		requireProblem(t, w, 404, problem.NotFound, "")
	}

	full := func() pqcache.Disk { return pqcache.Disk{Member: "node-a", Free: 200, Total: 1000} }
	h.change(func(c *api.Config) {
		c.Validators.PQ.Caches = pqcache.New(pqcache.Config{Folder: t.TempDir(), Node: h.node, OwnDisk: full})
	})
	require.Equal(t, http.StatusNoContent, h.do("", http.MethodGet, "/v1/pq/room?bytes=100", "", owner).Code)
	require.Contains(t, h.admin(http.MethodGet, "/v1/pq/room?bytes=101", "", 507).Body.String(), "node-a")
	for _, w := range []*httptest.ResponseRecorder{
		h.do("", http.MethodGet, "/v1/pq/room?bytes=101", "", owner),
		h.sendCache(cacheTarget(own, "xmss"), own.Cache(leanxmss.XMSS), owner),
	} {
		require.NotContains(t, requireProblem(t, w, 507, problem.NoSpace, "").Detail, "node-a")
	}
}

func TestFollowerForwardsALargeCacheOfAnOwner(t *testing.T) {
	t.Parallel()
	f := newForwarder(t)
	f.leader.node.RaiseFeatureLevel()
	k := f.leader.addCacheKey("", pqcachetest.Sized(1, leanxmss.Size{XMSS: 29, VRF: 1}))
	content := k.Cache(leanxmss.XMSS)
	require.Greater(t, len(content), httpserver.MaxBody)
	token, hash := access.NewToken()
	tokens := filepath.Join(t.TempDir(), "tokens.json")
	entry := `{"tokens":[{"name":"owner","role":"admin","pools":["default"],"sha256":"` + hash + `"}]}`
	require.NoError(t, os.WriteFile(tokens, []byte(entry), 0o600))
	owners, err := access.OpenTokens(tokens, nil)
	require.NoError(t, err)
	for _, h := range []*harness{f.leader, f.harness} {
		h.change(func(c *api.Config) { c.Access.Tokens = owners })
	}
	w := f.sendCache(cacheTarget(k, "xmss"), content, withBearer(token))
	require.Equal(t, http.StatusNoContent, w.Code, w.Body)
	require.EqualValues(t, 1, f.sent.Load())
}

func TestMissingCachesNeedAttention(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		_, exchange := h.withReports(facts.Report{Caches: pqcache.Report{
			Missing: 3, WithoutMajority: 2, Lost: 1, LostRequested: 1, LostExample: pqcachetest.Small(1).Pubkey,
			Unsaved: 3, BackupProblem: "backup destination is full",
		}}, http.NotFound)
		exchange()
		h.requireAttention("")
		h.advance(3 * time.Minute)
		h.requireAttention("pq-caches-lost")
		h.advance(10 * time.Minute)
		h.requireAttention("pq-caches-lost pq-caches-missing pq-caches-unsaved pq-caches-missing")
	})
}
