package beacon

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func newExits(t *testing.T, s *server) *Exits {
	t.Helper()
	e, err := NewExits(beaconapi.Config{URL: s.URL, Network: testNetwork, HTTP: s.Client()})
	require.NoError(t, err)
	return e
}

func TestValidatorBeforeItsExit(t *testing.T) {
	t.Parallel()
	r := newReplay(t)
	key, err := validator.ParsePublicKey(recordedKey)
	require.NoError(t, err)
	v, err := r.exits().Validator(t.Context(), key)
	require.NoError(t, err)
	require.Equal(t, "0x00fad2a6bfb0e7f1f0f45460944fbd8dfa7f37da06a4d13b3983cc90bb46963b",
		v.WithdrawalCredentials.String())
	require.Equal(t, &Validator{
		Status:                "active_ongoing",
		BalanceGwei:           32_003_422_857,
		EffectiveGwei:         32e9,
		WithdrawalCredentials: v.WithdrawalCredentials,
		ExitEpoch:             NotScheduled,
		WithdrawableEpoch:     NotScheduled,
		HeadSlot:              88,
	}, v)

	r.giveValidators(2, "active_exiting", "95")
	r.give(pathWithdrawals, `[{"validator_index":"0","amount":"5","withdrawable_epoch":"70"},
		{"validator_index":"1","amount":"9","withdrawable_epoch":"71"},
		{"validator_index":"0","amount":"2","withdrawable_epoch":"72"}]`)
	v, err = r.exits().Validator(t.Context(), sourceKey)
	require.NoError(t, err)
	require.Equal(t, []uint64{90, 95, 7, 72},
		[]uint64{v.ExitEpoch, v.WithdrawableEpoch, v.PendingGwei, v.LastPendingEpoch})

	r.play(pathValidators, http.StatusOK, "validators_none")
	v, err = r.exits().Validator(t.Context(), key)
	require.NoError(t, err)
	require.Nil(t, v, "not on the chain")
	r.play("/eth/v1/node/syncing", http.StatusOK, "syncing", `"is_syncing":false`, `"is_syncing":true`)
	_, err = r.exits().Validator(t.Context(), key)
	require.ErrorIs(t, err, beaconapi.ErrSyncing)
}

func TestSubmitExit(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	exit := Exit{Epoch: 7, ValidatorIndex: 12}
	require.NoError(t, newExits(t, s).Submit(t.Context(), exit))
	sent := s.Take("/voluntary_exits")[0].Body
	require.JSONEq(t,
		`{"message":{"epoch":"7","validator_index":"12"},"signature":"`+validator.Signature{}.String()+`"}`, sent)

	r := newReplay(t)
	r.play("/eth/v1/beacon/pool/voluntary_exits", http.StatusBadRequest, "exit_rejected")
	err := r.exits().Submit(t.Context(), exit)
	require.ErrorIs(t, err, ErrExitRejected)
	require.ErrorContains(t, err, "signature did not verify")
}

func TestRulesOfExits(t *testing.T) {
	t.Parallel()
	r := newReplay(t)
	rules, err := r.exits().Rules(t.Context())
	require.NoError(t, err)
	require.Equal(t,
		Rules{CapellaForkVersion: [4]byte{0x40, 0, 0, 0x38}, ExitDelay: 2, WithdrawalDelay: 1, SyncPeriod: 8}, rules)
	r.give("/eth/v1/config/spec", "{}")
	_, err = r.exits().Rules(t.Context())
	require.ErrorContains(t, err, "lacks rules for exits")
}
