package beacon

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestWithdrawalQueueIsReadOnlyForRequests(t *testing.T) {
	t.Parallel()
	r := newReplay(t)
	r.giveValidators(2, "active_ongoing", "95")
	r.give(pathWithdrawals, `[{"validator_index":"0","amount":"5","withdrawable_epoch":"300"}]`)
	e := r.exits()
	lookUp := func(use QueueUse) *Validator {
		found, err := e.Lookup(t.Context(), []validator.PublicKey{sourceKey}, use)
		require.NoError(t, err)
		return found[sourceKey]
	}
	require.EqualValues(t, 5, lookUp(TryQueue).PendingGwei)

	r.fail(pathWithdrawals, http.StatusInternalServerError)
	require.EqualValues(t, 5, lookUp(RecallQueue).PendingGwei, "an exit shares the read of its preview")
	require.Empty(t, lookUp(SkipQueue).PendingUnknown)
	require.Contains(t, lookUp(TryQueue).PendingUnknown, "500")
	_, err := e.Lookup(t.Context(), []validator.PublicKey{sourceKey}, RequireQueue)
	require.Error(t, err)
}

func TestQueueOfWithdrawalsComesFromAnyNode(t *testing.T) {
	t.Parallel()
	broken := newReplay(t)
	broken.giveValidators(2, "active_ongoing", "95")
	broken.fail(pathWithdrawals, http.StatusInternalServerError)
	healthy := newReplay(t)
	healthy.give(pathWithdrawals, `[{"validator_index":"0","amount":"5","withdrawable_epoch":"300"}]`)
	broken.cfg.Fallbacks = []string{healthy.cfg.URL}
	found, err := broken.exits().Lookup(t.Context(), []validator.PublicKey{sourceKey}, TryQueue)
	require.NoError(t, err)
	require.Empty(t, found[sourceKey].PendingUnknown)
	require.EqualValues(t, 5, found[sourceKey].PendingGwei)
}
