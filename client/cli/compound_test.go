package cli

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// requestQueue answers the routes of stake changes, which need an execution client. Each request
// adds 100 gwei to its fee.
type requestQueue struct {
	mu      sync.Mutex
	changes map[string]wire.StakeChange
	// sent has the key of each request.
	sent   []string
	feeWei int64
	// foreign belongs to another owner, and inactive cannot be converted.
	foreign, inactive string
}

func withRequestQueue(t *testing.T, keys int64) (*clienttest.Cluster, *requestQueue) {
	t.Helper()
	q := &requestQueue{changes: make(map[string]wire.StakeChange), feeWei: 1}
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = q.intercept
	giveKeys(t, cluster, "web-0", keys)
	return cluster, q
}

func (q *requestQueue) intercept(_ int, w http.ResponseWriter, r *http.Request) bool {
	if !strings.HasPrefix(r.URL.Path, "/v1/stake-") {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	var op wire.StakeOperation
	_ = json.NewDecoder(r.Body).Decode(&op)
	switch id, one := strings.CutPrefix(r.URL.Path, "/v1/stake-changes/"); {
	case r.Method == http.MethodPost && op.Pubkey == q.inactive:
		clienttest.Problem(w, http.StatusConflict, "wrong-state", "the validator is pending_queued")
	case r.Method == http.MethodPost:
		call := wire.WalletTransaction{From: "0xowner", Data: op.Pubkey, Value: "0x3b9aca00"}
		clienttest.Answer(w, wire.StakePreview{
			ByCluster:     op.Pubkey != q.foreign,
			RequestFeeWei: q.feeWei,
			Transaction:   call,
		})
	case r.Method == http.MethodPut:
		q.sent = append(q.sent, op.Pubkey)
		q.feeWei += 100e9
		q.changes[id] = wire.StakeChange{ID: id, Operation: op, State: wire.StakeChangeStatePending, TxHash: "0x01"}
		clienttest.Answer(w, wire.StakeChange{ID: id, Operation: op, State: wire.StakeChangeStatePlanned})
	case one:
		clienttest.Answer(w, q.changes[id])
	default:
		clienttest.Answer(w, wire.StakeChangePage{Changes: slices.Collect(maps.Values(q.changes))})
	}
	return true
}

func TestCompoundWaitsForTheFeeAndSendsNothingTwice(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster, q := withRequestQueue(t, 20)
		compound := func(flags ...string) said {
			return at(cluster).run(t, append([]string{"deposits", "compound", "--pool", "default"}, flags...)...)
		}
		require.Contains(t, compound("--dry-run").out, "20 validators: 20 to send")
		require.Contains(t, compound().err, "repeat with --yes")
		require.Empty(t, q.sent)

		got := compound("--yes", "--timeout", "1m")
		require.NotZero(t, got.code)
		require.Contains(t, got.err, "fee is above --max-request-fee-gwei 1000")
		require.Len(t, q.sent, 16)

		q.feeWei = 1
		for id, s := range q.changes {
			if s.Operation.Pubkey == q.sent[0] {
				s.State = wire.StakeChangeStateFailed
				q.changes[id] = s
			}
		}
		got = compound("--yes")
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.err, "19 sent, 1 not possible")
		require.Len(t, slices.Compact(slices.Sorted(slices.Values(q.sent))), len(q.sent))

		require.Zero(t, compound("--yes", "--id", "again").code)
		require.Equal(t, q.sent[:1], q.sent[20:], "a new ID repeats only the request that has failed")
	})
}

func TestCompoundPrintsTheCallsOfOtherOwners(t *testing.T) {
	t.Parallel()
	cluster, q := withRequestQueue(t, 4)
	key := func(i uint64) string { return cluster.Key(i).PublicKey().String() }
	q.foreign = key(0)
	q.inactive = key(1)
	sh := at(cluster)
	sh.stdin = strings.NewReader(key(0) + "\r\n" + key(1) + "\r\n" + key(2) + "\r\n")
	got := sh.run(t, "deposits", "compound", "--keys-file", "-", "--yes")
	require.Equal(t, ExitFailure, got.code)
	var call wire.WalletTransaction
	require.NoError(t, json.Unmarshal([]byte(got.out), &call), "standard output has only the calls")
	require.Equal(t, key(0), call.Data)
	require.Contains(t, got.err, key(1)+": the validator is pending_queued")
	require.Equal(t, []string{key(2)}, q.sent)
}

func TestKeysAreSelectedByCredentials(t *testing.T) {
	t.Parallel()
	cluster, key := staking(t)
	sh := at(cluster)
	var shown wire.Key
	require.NoError(t, json.Unmarshal([]byte(sh.run(t, "keys", "show", key, "-o", "json").out), &shown))
	kind := shown.CurrentCredentials[:4]
	address := "0x" + shown.CurrentCredentials[26:]
	require.Contains(t, sh.run(t, "keys", "list", "--credentials", kind, "--withdrawal-address", address).out, key)
	require.NotContains(t, sh.run(t, "keys", "list", "--credentials", "0x02").out, key)
	require.NotContains(t, sh.run(t, "keys", "list", "--withdrawal-address", "0x"+strings.Repeat("12", 20)).out, key)
	require.Equal(t, ExitUsage, sh.run(t, "keys", "list", "--credentials", "").code)
	require.Contains(t, sh.run(t, "pools", "get", "default").out, kind+": 1")
}
