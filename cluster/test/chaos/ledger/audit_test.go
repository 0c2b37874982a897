package ledger

import (
	"fmt"
	"math/big"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func pubkey(i int) string { return hexutil.Encode([]byte{byte(i + 1)}) }

func txHash(i int) common.Hash { return common.Hash{0xaa, byte(i)} }

// state is the deposits and accounts in a node's state.
type state struct {
	Deposits []wire.Deposit
	Accounts []wire.FundingAccount
}

// balanced returns a ledger and state of three correct deposits.
func balanced() (*Ledger, *state) {
	const (
		keys = 3
		fee  = 7
	)
	l := &Ledger{
		firstBalance: weiOf(10),
		balance:      weiOf(10 - keys),
		stake:        weiOf(keys),
		latestNonce:  keys,
		pendingNonce: keys,
	}
	l.balance.Sub(l.balance, big.NewInt(keys*fee))
	said := &state{Accounts: []wire.FundingAccount{{NextNonce: keys}}}
	for i := range keys {
		key := pubkey(i)
		hash := txHash(i)
		l.payments = append(l.payments, payment{
			hash: hash, nonce: uint64(i), toDepositContract: true, wei: weiOf(1), feeWei: big.NewInt(fee),
		})
		l.deposits = append(l.deposits, depositEvent{
			pubkey: key, credentials: l.defaultCredentials(), gwei: stakeGwei, tx: hash,
		})
		said.Deposits = append(said.Deposits, wire.Deposit{
			Pubkey: key, State: wire.DepositStateFinal, Nonce: int64(i), TxHash: hash.Hex(),
			Attempts: []wire.Attempt{{Nonce: int64(i), TxHash: hash.Hex()}},
		})
	}
	return l, said
}

func TestCorrectDepositsHaveNoViolations(t *testing.T) {
	t.Parallel()
	l, said := balanced()
	require.Empty(t, Violations(l, said.Deposits, said.Accounts))
	// Either attempt of a replaced deposit can be included.
	said.Deposits[1].Attempts = append(said.Deposits[1].Attempts, wire.Attempt{Nonce: 1, TxHash: txHash(9).Hex()})
	require.Empty(t, Violations(l, said.Deposits, said.Accounts))
}

func TestDoubleDepositAndOtherViolationsAreFound(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		spoil func(l *Ledger, said *state)
		says  string
	}{
		"paid twice": {func(l *Ledger, _ *state) {
			l.deposits = append(l.deposits, l.deposits[0])
		}, "was deposited 2 times"},
		"without a transaction": {func(l *Ledger, _ *state) {
			l.deposits[0].tx = txHash(8)
		}, "is not a logged attempt"},
		"attempt of another deposit": {func(l *Ledger, _ *state) {
			l.deposits[0].tx, l.deposits[1].tx = l.deposits[1].tx, l.deposits[0].tx
		}, "is not a logged attempt"},
		"too little": {func(l *Ledger, _ *state) {
			l.deposits[2].gwei--
		}, "deposit of 31999999999 gwei"},
		"to another account": {func(l *Ledger, _ *state) {
			l.deposits[2].credentials = "0x00"
		}, "credentials 0x00"},
		"gap": {func(l *Ledger, _ *state) {
			l.payments[2].nonce = 3
		}, "transaction 2 of the account has nonce 3"},
		"not logged": {func(l *Ledger, _ *state) {
			l.payments[1].hash = txHash(8)
		}, "nonce 1 was used by transaction 0xaa08"},
		"reverted": {func(l *Ledger, _ *state) {
			l.payments[1].failed = true
		}, "which was reverted"},
		"elsewhere": {func(l *Ledger, _ *state) {
			l.payments[1].toDepositContract = false
		}, "instead of one deposit"},
		"no event": {func(l *Ledger, _ *state) {
			l.deposits = l.deposits[1:]
		}, "the chain has no deposit for " + pubkey(0)},
		"unfinished": {func(_ *Ledger, said *state) {
			said.Deposits[1].State = wire.DepositStateMined
		}, "is mined, not final"},
		"loss": {func(_ *Ledger, said *state) {
			said.Deposits[1].Losses = []wire.Loss{{Nonce: 5, Reason: "stolen"}}
		}, "counts nonce 5 as lost: stolen"},
		"two nonces": {func(_ *Ledger, said *state) {
			said.Deposits[1].Attempts = append(said.Deposits[1].Attempts,
				wire.Attempt{Nonce: 7, TxHash: txHash(8).Hex()})
		}, "attempts at the nonces 1 and 7"},
		"one nonce twice": {func(_ *Ledger, said *state) {
			said.Deposits[1].Nonce = 0
			said.Deposits[1].Attempts[0].Nonce = 0
		}, "have the same nonce 0"},
		"another transaction": {func(_ *Ledger, said *state) {
			said.Deposits[1].TxHash = txHash(2).Hex()
		}, "has the wrong transaction"},
		"two accounts": {func(_ *Ledger, said *state) {
			said.Accounts = append(said.Accounts, wire.FundingAccount{})
		}, "2 funding accounts"},
		"stopped": {func(_ *Ledger, said *state) {
			said.Accounts[0].Stop.Reason = "somebody else"
		}, `is stopped: "somebody else"`},
		"nonce ahead": {func(_ *Ledger, said *state) {
			said.Accounts[0].NextNonce++
		}, "the next nonce is 4 in the state, 3 on the chain"},
		"still in the pool": {func(l *Ledger, _ *state) {
			l.pendingNonce++
		}, "4 with geth's pool"},
		"money is gone": {func(l *Ledger, _ *state) {
			l.balance.Sub(l.balance, big.NewInt(1))
		}, "the account has"},
		"stake too many": {func(l *Ledger, _ *state) {
			l.stake = weiOf(4)
		}, "the deposit contract has"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, said := balanced()
			c.spoil(l, said)
			require.Contains(t, fmt.Sprint(Violations(l, said.Deposits, said.Accounts)), c.says)
		})
	}
}

func TestViolationsOfStakeChanges(t *testing.T) {
	t.Parallel()
	// pay adds a top-up of one more stake.
	pay := func(l *Ledger, said *state, tx common.Hash) {
		l.payments = append(l.payments, payment{
			hash: tx, nonce: l.latestNonce, toDepositContract: true, wei: weiOf(1), feeWei: new(big.Int),
		})
		l.deposits = append(l.deposits, depositEvent{
			pubkey: pubkey(0), credentials: l.defaultCredentials(), gwei: stakeGwei, tx: tx,
		})
		l.balance.Sub(l.balance, weiOf(1))
		l.stake.Add(l.stake, weiOf(1))
		l.latestNonce++
		l.pendingNonce++
		said.Accounts[0].NextNonce++
	}
	for says, spoil := range map[string]func(*Ledger, *state, *wire.StakeChange){
		"[]":                        func(*Ledger, *state, *wire.StakeChange) {},
		"has 2 of its transactions": func(l *Ledger, said *state, _ *wire.StakeChange) { pay(l, said, txHash(6)) },
		"was deposited 2 times":     func(l *Ledger, said *state, _ *wire.StakeChange) { pay(l, said, txHash(7)) },
		"is failed, not final": func(_ *Ledger, _ *state, s *wire.StakeChange) {
			s.State = wire.StakeChangeStateFailed
		},
		"is not stake change": func(_ *Ledger, _ *state, s *wire.StakeChange) { s.Operation.AmountGwei-- },
		"Kind:exit": func(_ *Ledger, _ *state, s *wire.StakeChange) {
			s.Operation.Kind = wire.StakeOperationKindExit
		},
	} {
		l, said := balanced()
		pay(l, said, txHash(5))
		s := wire.StakeChange{
			ID: "a", State: wire.StakeChangeStateFinal, TxHash: txHash(5).Hex(),
			Attempts: []wire.Attempt{{TxHash: txHash(5).Hex()}, {TxHash: txHash(6).Hex()}},
			Operation: wire.StakeOperation{
				Kind:       wire.StakeOperationKindTopUp,
				Pubkey:     pubkey(0),
				AmountGwei: stakeGwei,
			},
		}
		spoil(l, said, &s)
		require.Contains(t, fmt.Sprint(Violations(l, said.Deposits, said.Accounts, s)), says)
	}
}
