package cli

import (
	"encoding/json"
	"fmt"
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

const pathPreviewCompounding = "/v1/keys/preview-compounding"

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
	if !strings.HasPrefix(r.URL.Path, "/v1/stake-") && r.URL.Path != pathPreviewCompounding {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if r.URL.Path == pathPreviewCompounding {
		q.previewAll(w, r)
		return true
	}
	var op wire.StakeOperation
	_ = json.NewDecoder(r.Body).Decode(&op)
	switch id, one := strings.CutPrefix(r.URL.Path, "/v1/stake-changes/"); {
	case r.Method == http.MethodPost:
		clienttest.Answer(w, q.preview(op.Pubkey))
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

func (q *requestQueue) preview(pubkey string) wire.StakePreview {
	return wire.StakePreview{
		ByCluster:     pubkey != q.foreign,
		RequestFeeWei: q.feeWei,
		Transaction:   wire.WalletTransaction{From: "0xowner", Data: pubkey, Value: "0x3b9aca00"},
	}
}

func (q *requestQueue) previewAll(w http.ResponseWriter, r *http.Request) {
	var body wire.PublicKeys
	_ = json.NewDecoder(r.Body).Decode(&body)
	var answer wire.CompoundingPreviews
	for _, pubkey := range body.Pubkeys {
		result := wire.CompoundingPreview{Pubkey: pubkey, Preview: q.preview(pubkey)}
		if pubkey == q.inactive {
			result = wire.CompoundingPreview{Pubkey: pubkey, Refusal: "the validator is pending_queued"}
		}
		answer.Results = append(answer.Results, result)
	}
	clienttest.Answer(w, answer)
}

func TestCompoundPlansWithOneRequestForEachThousandKeys(t *testing.T) {
	t.Parallel()
	cluster, q := withRequestQueue(t, 1)
	var page wire.KeyPage
	for i := range 2*wire.MaxBatchKeys + 1 {
		page.Keys = append(page.Keys, wire.Key{Pubkey: fmt.Sprintf("0x%096x", i), State: wire.KeyStateFree})
	}
	q.inactive = page.Keys[wire.MaxBatchKeys].Pubkey
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/keys" {
			return q.intercept(node, w, r)
		}
		clienttest.Answer(w, page)
		return true
	}
	before := len(cluster.Requests())
	got := at(cluster).run(t, "deposits", "compound", "--pool", "default", "--dry-run")
	require.Contains(t, got.out, "validators: 2000 to send, 1 not possible", got.err)
	require.Regexp(t, q.inactive+" +refused", got.out)
	require.Len(t, cluster.Requests()[before:], 5, "the keys, the earlier changes and three previews")
}

func TestCompoundSendsNothingWithoutAWholePlan(t *testing.T) {
	t.Parallel()
	for reason, answer := range map[string]func(http.ResponseWriter){
		"no execution client answers": func(w http.ResponseWriter) {
			clienttest.Problem(w, http.StatusConflict, "wrong-state", "no execution client answers")
		},
		"expected a preview or a refusal": func(w http.ResponseWriter) {
			clienttest.Answer(w, wire.CompoundingPreviews{})
		},
	} {
		cluster, q := withRequestQueue(t, 2)
		cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != pathPreviewCompounding {
				return q.intercept(node, w, r)
			}
			answer(w)
			return true
		}
		got := at(cluster).run(t, "deposits", "compound", "--pool", "default", "--yes")
		require.NotZero(t, got.code)
		require.Contains(t, got.err, reason)
		require.Empty(t, q.sent)
	}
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
