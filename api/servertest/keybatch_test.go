package servertest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

// quarantined imports keys into a pool, or into the default pool if it is empty.
func (h *harness) quarantined(pool string, count int) (keys []wire.FencedKey) {
	h.Helper()
	h.node.RaiseFeatureLevel()
	if pool != "" {
		h.node.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: pool, Settings: &fsmpb.PoolSettings{
			External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 32e9,
		}}))
	}
	for i := range uint64(count) {
		pubkey := binary.BigEndian.AppendUint64(bytes.Repeat([]byte(pool+"é"), 40)[:40], i)
		h.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Pool: pool, Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey, Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		fence := h.node.View().Key(pubkey).GetFence()
		keys = append(keys, wire.FencedKey{Pubkey: fmt.Sprintf("%#x", pubkey), Fence: int64(fence)})
	}
	return keys
}

func (h *harness) postBatch(route string, body any, as ...requestOption) *responseRecorder {
	h.Helper()
	text, err := json.Marshal(body)
	require.NoError(h, err)
	return h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/"+route, string(text), as...)
}

// batch returns the type of each result's problem, which is empty after a success.
func (h *harness) batch(route string, body any, as ...requestOption) (types []string) {
	h.Helper()
	w := h.postBatch(route, body, as...)
	require.Equal(h, http.StatusOK, w.Code, w.Body.String())
	for _, r := range read[wire.KeyResults](h.T, w).Results {
		types = append(types, r.Problem.Type)
	}
	return types
}

func retirementsOf(keys []wire.FencedKey) wire.Retirements {
	all := wire.Retirements{Reason: "a test", Force: true}
	for _, key := range keys {
		all.Pubkeys = append(all.Pubkeys, key.Pubkey)
	}
	return all
}

func doneThen(done int, problems ...string) []string {
	return append(make([]string, done), problems...)
}

func TestBatchRecordsEachKeyAndStopsAtAStaleFence(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		keys := h.quarantined("", 60)
		keys[41].Fence++
		require.Equal(h, doneThen(41, "stale-fence"), h.batch("confirm-stopped", wire.StoppedKeys{Keys: keys}))
		require.Len(h, h.audit("?action=key.proof").Records, 42)
		require.Equal(h, doneThen(60), h.batch("retire", retirementsOf(keys)))
		require.Equal(h, doneThen(41, "stale-fence"), h.batch("unretire", wire.RetiredKeys{Keys: keys}))
		require.Len(h, read[wire.KeyPage](h.T, h.get("/v1/keys?state=retired")).Keys, 19)
	})
}

func TestBatchOutsideItsLimitsIsRefused(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	key := h.quarantined("", 1)
	for _, n := range []int{0, wire.MaxBatchKeys + 1} {
		keys := slices.Repeat(key, n)
		requireProblem(t, h.postBatch("unretire", wire.RetiredKeys{Keys: keys}),
			http.StatusBadRequest, problem.InvalidField, "keys")
		requireProblem(t, h.postBatch("retire", retirementsOf(keys)),
			http.StatusBadRequest, problem.InvalidField, "pubkeys")
	}
	require.Zero(t, h.node.proposals())
}

func TestBatchHidesAndSparesTheKeysOfOtherPools(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		own := h.quarantined("a", 6)
		keys := slices.Concat(own[:3], h.quarantined("b", 1), own[3:])
		owner := h.ofPool("a")
		results := read[wire.KeyResults](h.T, h.postBatch("retire", retirementsOf(keys), owner)).Results
		require.Len(h, results, 4)
		require.Equal(h, "not-found", results[3].Problem.Type)
		require.Zero(h, results[3].Key)
		require.Len(h, read[wire.KeyPage](h.T, h.get("/v1/keys?state=retired")).Keys, 3)

		selection := wire.KeySelection{Pubkeys: retirementsOf(keys).Pubkeys}
		require.Len(h, read[wire.FoundKeys](h.T, h.postBatch("lookup", selection, owner)).Keys, 6)
	})
}

func TestEachKeyCountsTowardTheRateLimitOfALimitedCaller(t *testing.T) {
	t.Parallel()
	const perSecond = 50
	withFakeTime(t, func(h *harness) {
		keys := h.quarantined("a", 500)
		owner := h.ofPool("a")
		began := time.Now()
		done := len(h.batch("confirm-stopped", wire.StoppedKeys{Keys: keys}, owner))
		for range perSecond - 1 {
			require.Equal(h, http.StatusOK, h.get("/v1/signing/pauses", owner).Code, "the batch leaves a reserve")
		}
		require.LessOrEqual(h, float64(done), perSecond*(4+time.Since(began).Seconds())+1)
		require.Greater(h, done, 4*perSecond, "the batch waits for the limit")
		require.Less(h, done, len(keys), "the batch ends in time")
		require.Equal(h, doneThen(500), h.batch("retire", retirementsOf(keys)), "a caller without limits")
	}, func(c *api.Config) { c.Access.RateLimit = perSecond })
}

func TestBatchEndsWithTheAllowanceOfAuditRecords(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	keys := h.quarantined("a", 100)
	owner := h.ofPool("a")
	h.batch("confirm-stopped", wire.StoppedKeys{Keys: keys}, owner) // An import pays for one of the two.
	h.node.SetClock(time.Now().UnixMilli())
	h.writeRecords(allowance-20, h.lastCaller(), "key.exit", "", "")
	types := h.batch("retire", retirementsOf(keys), owner)
	require.Contains(t, types, "too-many-requests")
	require.Less(t, len(read[wire.KeyPage](t, h.get("/v1/keys?state=retired")).Keys), 30)
}

func TestBatchEndsWhenItsTokenIsRevoked(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	keys := h.quarantined("", 40)
	token := h.state("leaving", access.RoleOperator, time.Time{})
	h.node.onPropose = func(apply func() (any, error)) (any, error) {
		_, _ = h.node.Apply(fsmpb.NewCommand(&fsmpb.RevokeToken{Id: idOfToken(token)}))
		return apply()
	}
	require.Equal(t, doneThen(1), h.batch("retire", retirementsOf(keys), withBearer(token)))
}

func TestBatchReportsWhatWasDoneBeforeTheLeaderChanged(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	keys := h.quarantined("", 2)
	var proposed atomic.Int32
	h.node.onPropose = func(apply func() (any, error)) (any, error) {
		if proposed.Add(1) > 1 {
			return nil, node.ErrNotLeader
		}
		return apply()
	}
	require.Equal(t, doneThen(1, "no-leader"), h.batch("retire", retirementsOf(keys)))
	require.NotEqual(t, http.StatusOK, h.postBatch("retire", retirementsOf(keys[1:])).Code)
}

func TestLookupFindsOnlyTheSelectedKeys(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	derived := h.assignKeys("web", "u", 3).Keys
	imported := h.quarantined("", 1)[0].Pubkey
	h.activate(derived[1], 77)
	for _, c := range []struct {
		selection wire.KeySelection
		want      []string
	}{
		{wire.KeySelection{Pubkeys: []string{imported, imported}}, []string{imported}},
		{wire.KeySelection{Prefixes: []string{derived[2][2:9]}, Pubkeys: derived[1:2]}, derived[1:]},
		{wire.KeySelection{ValidatorIndexes: []int64{0, 77}}, derived[1:2]},
		{wire.KeySelection{SeedRanges: []wire.SeedRange{{First: 1, Last: 1}, {First: 0, Last: 2}}}, derived},
		{wire.KeySelection{SeedRanges: []wire.SeedRange{{First: 1e6, Last: 2e6}}}, nil},
	} {
		var got []string
		for query := "?limit=1"; query != ""; {
			page := read[wire.FoundKeys](t, h.postBatch("lookup"+query, c.selection))
			for _, key := range page.Keys {
				got = append(got, key.Pubkey)
			}
			query = ""
			if page.NextCursor != "" {
				query = "?limit=1&cursor=" + page.NextCursor
			}
		}
		require.ElementsMatch(t, c.want, got, "%+v", c.selection)
	}
	for _, bad := range []wire.KeySelection{
		{},
		{Prefixes: []string{""}},
		{SeedRanges: []wire.SeedRange{{First: 2, Last: 1}}},
		{ValidatorIndexes: make([]int64, wire.MaxSelected+1)},
	} {
		require.Equal(t, http.StatusBadRequest, h.postBatch("lookup", bad).Code)
	}
	for _, query := range []string{"keys?pod=", "deposits?namespace=", "audit?last=0"} {
		require.Equal(t, http.StatusBadRequest, h.do(access.RoleAdmin, http.MethodGet, "/v1/"+query, "").Code, query)
	}
}
