package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// replaced returns a replica whose pending deposit has two attempts.
func replaced(t *testing.T) (r *replica, key []byte, first, second *fsmpb.Attempt) {
	t.Helper()
	r, key = at(t, fsmpb.DepositState_DEPOSIT_STATE_SENT)
	first = r.View().Deposit(key).GetAttempts()[0]
	second = replacement(first)
	r.ok(&fsmpb.ReplaceDeposit{Pubkey: key, Attempt: second})
	require.Contains(t, r.actions(), "deposit.replace by tester")
	return r, key, first, second
}

func TestReplacementKeepsItsNonceAndEveryAttempt(t *testing.T) {
	t.Parallel()
	r, key, first, second := replaced(t)
	attempts := r.View().Deposit(key).GetAttempts()
	require.Len(t, attempts, 2)
	require.True(t, proto.Equal(first, attempts[0]))
	require.True(t, proto.Equal(second, attempts[1]))
	require.EqualValues(t, 6, r.account().GetNextNonce(), "a replacement uses up no nonce")
}

func TestReplacementOrOriginalMayBeIncluded(t *testing.T) {
	t.Parallel()
	for name, pick := range map[string]int{"the first": 0, "the second": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, key, _, _ := replaced(t)
			o := r.observation(mined, key)
			o.TxHash = r.View().Deposit(key).GetAttempts()[pick].GetTxHash()
			r.ok(&fsmpb.ObserveDeposits{Observations: []*fsmpb.Observation{o}})
			r.observe(final, key)
			d := r.View().Deposit(key)
			require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_FINAL, d.GetState())
			require.Equal(t, o.GetTxHash(), d.GetTxHash())
			require.Len(t, d.GetAttempts(), 2)
			require.Equal(t, "1", r.holder(key))
		})
	}
}

func TestInvalidReplacementIsRefused(t *testing.T) {
	t.Parallel()
	r, key, first, second := replaced(t)
	odd := func(change func(*fsmpb.Attempt)) *fsmpb.ReplaceDeposit {
		a := replacement(second)
		change(a)
		return &fsmpb.ReplaceDeposit{Pubkey: key, Attempt: a}
	}
	for name, x := range map[string]struct {
		code Code
		c    *fsmpb.ReplaceDeposit
	}{
		"late repeat":    {Invalid, &fsmpb.ReplaceDeposit{Pubkey: key, Attempt: second}},
		"next nonce":     {StaleNonce, odd(func(a *fsmpb.Attempt) { a.Nonce++ })},
		"same cap":       {Invalid, odd(func(a *fsmpb.Attempt) { a.FeeCapWei = second.GetFeeCapWei() })},
		"same tip":       {Invalid, odd(func(a *fsmpb.Attempt) { a.TipWei = second.GetTipWei() })},
		"known bytes":    {Invalid, odd(func(a *fsmpb.Attempt) { a.TxHash = first.GetTxHash() })},
		"no bytes":       {Invalid, odd(func(a *fsmpb.Attempt) { a.Raw = nil })},
		"too many bytes": {Invalid, odd(func(a *fsmpb.Attempt) { a.Raw = make([]byte, maxTransactionBytes+1) })},
		"no hash":        {Invalid, odd(func(a *fsmpb.Attempt) { a.TxHash = nil })},
		"no attempt":     {StaleNonce, &fsmpb.ReplaceDeposit{Pubkey: key}},
		"no such key":    {NotPending, &fsmpb.ReplaceDeposit{Pubkey: pubkey(99), Attempt: replacement(second)}},
		"no key":         {NotPending, &fsmpb.ReplaceDeposit{Attempt: replacement(second)}},
	} {
		r.refusedIn(t, name, x.code, x.c)
	}
	for range MaxAttempts - 2 {
		second = replacement(second)
		r.ok(&fsmpb.ReplaceDeposit{Pubkey: key, Attempt: second})
	}
	r.refused(Invalid, &fsmpb.ReplaceDeposit{Pubkey: key, Attempt: replacement(second)})
}
