package beacon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func newExits(t *testing.T, s *server) *Exits {
	t.Helper()
	e, err := NewExits(Config{URL: s.URL, Network: testNetwork, HTTP: s.Client()})
	require.NoError(t, err)
	return e
}

func TestValidatorBeforeItsExit(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	e := newExits(t, s)
	active, leaving := validator.PublicKey{1}, validator.PublicKey{2}
	s.stake(active[:], "active_ongoing")
	s.stake(leaving[:], "active_exiting")
	v, err := e.Validator(t.Context(), active)
	require.NoError(t, err)
	require.Equal(t, &Validator{Status: "active_ongoing", BalanceGwei: 32_000_000_001, ActivationEpoch: 2, ExitEpoch: NotScheduled, WithdrawableEpoch: NotScheduled}, v)
	v, err = e.Validator(t.Context(), leaving)
	require.NoError(t, err)
	require.Equal(t, uint64(90), v.ExitEpoch)
	require.Equal(t, uint64(95), v.WithdrawableEpoch)
	v, err = e.Validator(t.Context(), validator.PublicKey{3})
	require.NoError(t, err)
	require.Nil(t, v, "not on the chain")

	s.set(func(s *server) { s.isSyncing = true })
	_, err = e.Validator(t.Context(), active)
	require.ErrorIs(t, err, errSyncing)
}

func TestSubmitExit(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	e := newExits(t, s)
	rules, err := e.Rules(t.Context())
	require.NoError(t, err)
	require.Equal(t, Rules{CapellaForkVersion: [4]byte{0x40, 0, 0, 0x38}, MinActiveEpochs: 256, ExitDelay: 5, WithdrawalDelay: 255}, rules)

	exit := Exit{Epoch: 7, ValidatorIndex: 12}
	require.NoError(t, e.Submit(t.Context(), exit))
	require.JSONEq(t, `{"message":{"epoch":"7","validator_index":"12"},"signature":"`+validator.Signature{}.String()+`"}`, s.exits[0])
	s.set(func(s *server) { s.refuse = func([]string) int { return 0 } })
	err = e.Submit(t.Context(), exit)
	require.ErrorIs(t, err, ErrExitRejected)
	require.ErrorContains(t, err, "validator is not active")

	s.set(func(s *server) { s.replace = replacing("/spec", `{"data":{}}`) })
	_, err = e.Rules(t.Context())
	require.ErrorContains(t, err, "lacks rules for exits")
}
