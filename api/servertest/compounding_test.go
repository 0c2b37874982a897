package servertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// compoundingChain has six keys, and counts what the servers read about them.
type compoundingChain struct {
	*harness

	keys       []string
	validators map[validator.PublicKey]*beacon.Validator
	lookups    int
	lookupErr  error
	// A negative feeWei cannot be read.
	feeWei, feeReads atomic.Int64
}

func withCompoundingChain(t *testing.T) *compoundingChain {
	t.Helper()
	h, own, _ := withExits(t, &fakeBeacon{})
	c := &compoundingChain{
		harness:    h,
		keys:       h.assignKeys("web-1", "uid-2", 6).Keys,
		validators: make(map[validator.PublicKey]*beacon.Validator),
	}
	execution := httptest.NewServer(http.HandlerFunc(c.serveFee))
	t.Cleanup(execution.Close)
	planner := h.planStakes(own)
	planner.RPC = []string{execution.URL}
	for i := range c.keys {
		c.validators[c.pubkey(i)] = activeValidator()
		c.validators[c.pubkey(i)].WithdrawalCredentials = validator.AddressCredentials(planner.Account)
	}
	h.change(func(cfg *api.Config) { cfg.Validators.Lookup = c.lookUp })
	return c
}

func (c *compoundingChain) pubkey(i int) validator.PublicKey {
	return validator.PublicKey(unhex(c.T, c.keys[i]))
}

func (c *compoundingChain) lookUp(
	_ context.Context, pubkeys []validator.PublicKey, _ beacon.QueueUse,
) (map[validator.PublicKey]*beacon.Validator, error) {
	c.lookups++
	found := make(map[validator.PublicKey]*beacon.Validator)
	for _, pubkey := range pubkeys {
		found[pubkey] = c.validators[pubkey]
	}
	return found, c.lookupErr
}

func (c *compoundingChain) serveFee(w http.ResponseWriter, r *http.Request) {
	c.feeReads.Add(1)
	var calls []struct{ ID json.RawMessage }
	if json.NewDecoder(r.Body).Decode(&calls) != nil || c.feeWei.Load() < 0 {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	_, _ = fmt.Fprintf(w, `[{"jsonrpc":"2.0","id":%s,"result":"0x%064x"}]`, calls[0].ID, c.feeWei.Load())
}

func (c *compoundingChain) preview(keys []string) *httptest.ResponseRecorder {
	return c.do(access.RoleOperator, http.MethodPost, "/v1/keys/preview-compounding",
		`{"pubkeys":["`+strings.Join(keys, `","`)+`"]}`)
}

func TestCompoundingPreviewsShareOneLookupAndEqualSingleOnes(t *testing.T) {
	t.Parallel()
	c := withCompoundingChain(t)
	c.feeWei.Store(7e9)
	c.validators[c.pubkey(0)].Status = "active_exiting"
	c.validators[c.pubkey(2)].WithdrawalCredentials = validator.AddressCredentials([20]byte{0xba, 0xd})
	delete(c.validators, c.pubkey(3))
	results := read[wire.CompoundingPreviews](t, c.preview(c.keys)).Results
	require.Equal(t, 1, c.lookups)
	require.EqualValues(t, 1, c.feeReads.Load())
	require.Len(t, results, len(c.keys))

	operation := func(key string) string {
		return fmt.Sprintf(`{"kind":"consolidation","pubkey":%q,"target":%[1]q}`, key)
	}
	for i, key := range c.keys {
		want := wire.CompoundingPreview{Pubkey: key}
		w := c.do(access.RoleOperator, http.MethodPost, "/v1/stake-preview", operation(key))
		if i == 0 || i == 3 {
			want.Refusal = requireProblem(t, w, http.StatusConflict, problem.WrongState, "").Detail
		} else {
			want.Preview = read[wire.StakePreview](t, w)
		}
		require.Equal(t, want, results[i])
	}

	c.validators[c.pubkey(1)] = c.validators[c.pubkey(0)]
	c.admin(http.MethodPut, "/v1/stake-changes/x", operation(c.keys[1]), http.StatusConflict)
}

func TestCompoundingPreviewsFailAsAWhole(t *testing.T) {
	t.Parallel()
	c := withCompoundingChain(t)
	tooMany := slices.Repeat(c.keys[:1], wire.MaxBatchKeys+1)
	requireProblem(t, c.preview(tooMany), http.StatusBadRequest, problem.InvalidField, "pubkeys")
	requireProblem(t, c.preview([]string{c.keys[0], "0x" + strings.Repeat("ab", 48)}),
		http.StatusNotFound, problem.NotFound, "")
	require.Zero(t, c.lookups)

	c.feeWei.Store(1e18)
	requireProblem(t, c.preview(c.keys), http.StatusConflict, problem.WrongState, "requestFeeWei")
	c.feeWei.Store(-1)
	require.Contains(t, requireProblem(t, c.preview(c.keys), http.StatusConflict, problem.WrongState, "").Detail,
		"no execution client answers")
	c.lookupErr = errors.New("connection refused")
	requireProblem(t, c.preview(c.keys), problem.BeaconUnavailable.Status, problem.BeaconUnavailable, "")
}
