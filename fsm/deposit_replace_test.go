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

func TestFeeCapCanFallEvenAfterTheLastRaise(t *testing.T) {
	t.Parallel()
	r, key, _, last := replaced(t)
	for range MaxAttempts - 2 {
		last = replacement(last)
		r.ok(&fsmpb.ReplaceDeposit{Pubkey: key, Attempt: last})
	}
	lowered := replacement(last)
	lowered.FeeCapWei -= 2
	lowered.TipWei = 1
	lowered.Nonce++
	r.refused(StaleNonce, &fsmpb.ReplaceDeposit{Pubkey: key, Attempt: lowered})
	lowered.Nonce--
	r.ok(&fsmpb.ReplaceDeposit{Pubkey: key, Attempt: lowered})
	require.Len(t, r.View().Deposit(key).GetAttempts(), MaxAttempts+1)
	lowered.FeeCapWei--
	lowered.TxHash = hash32(0xee)
	r.refused(Invalid, &fsmpb.ReplaceDeposit{Pubkey: key, Attempt: lowered})
}

func TestLowerFeeCapNeedsItsFeatureLevel(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, NetworkChangeLevel)
	key := r.addFreeKeys(1)[0]
	r.ok(topUp("x", key, 1))
	first := signed(r.account().GetNextNonce(), key).GetAttempt()
	r.ok(&fsmpb.SignStakeChange{Id: "x", Attempt: first})
	lowered := &fsmpb.SignStakeChange{Id: "x", Attempt: replacement(first)}
	lowered.Attempt.FeeCapWei = first.GetFeeCapWei() - 1
	r.refused(Invalid, lowered)
	r.ok(&fsmpb.RaiseFeatureLevel{Level: DefaultsLevel})
	r.ok(lowered)
}
