package ledger

import (
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/params"

	"github.com/keysteward/keysteward/api/wire"
)

// stakeGwei is the amount of every deposit.
const stakeGwei = 32_000_000_000

// audit compares the chain with the state of a node. No deposit may be pending.
type audit struct {
	ledger   *Ledger
	deposits []wire.Deposit
	accounts []wire.FundingAccount

	events   map[string]int               // by public key
	byTx     map[common.Hash]depositEvent // by transaction
	attempts map[string]wire.Deposit      // by hash of the attempt, as text
	changed  map[common.Hash]bool         // transactions of stake changes
	toppedUp *big.Int                     // wei
	found    []string
}

// Violations returns all differences between the chain and a node's deposits, accounts and stake
// changes. Nothing may be pending.
func Violations(
	l *Ledger, deposits []wire.Deposit, accounts []wire.FundingAccount, changes ...wire.StakeChange,
) []string {
	a := &audit{
		ledger: l, deposits: deposits, accounts: accounts,
		events: map[string]int{}, byTx: map[common.Hash]depositEvent{}, attempts: map[string]wire.Deposit{},
	}
	a.auditChanges(changes)
	for _, d := range deposits {
		for _, attempt := range d.Attempts {
			a.attempts[attempt.TxHash] = d
		}
	}
	for _, e := range a.ledger.deposits {
		a.events[e.pubkey]++
		a.byTx[e.tx] = e
	}
	a.auditEvents()
	a.auditPayments()
	a.auditDeposits()
	a.auditAccount()
	a.auditMoney()
	return a.found
}

// RepeatedDeposits returns a violation for each key with more than one deposit.
func (l *Ledger) RepeatedDeposits() (found []string) {
	events := map[string]int{}
	for _, e := range l.deposits {
		events[e.pubkey]++
	}
	for _, pubkey := range slices.Sorted(maps.Keys(events)) {
		if n := events[pubkey]; n > 1 {
			found = append(found, fmt.Sprintf("%s was deposited %d times", pubkey, n))
		}
	}
	return found
}

// Forgotten returns a violation for each deposit whose key is not among the given keys.
func (l *Ledger) Forgotten(keys []wire.Key) (found []string) {
	for _, e := range l.deposits {
		if !slices.ContainsFunc(keys, func(k wire.Key) bool { return k.Pubkey == e.pubkey }) {
			found = append(found, e.pubkey+" has a deposit, but the cluster does not have the key")
		}
	}
	return found
}

func (a *audit) addViolation(format string, args ...any) {
	a.found = append(a.found, fmt.Sprintf(format, args...))
}

// auditEvents checks that each public key has one correct DepositEvent, which comes from a logged
// attempt: a transaction that the cluster recorded before sending it.
func (a *audit) auditEvents() {
	a.found = append(a.found, a.ledger.RepeatedDeposits()...)
	for _, e := range a.ledger.deposits {
		d, ok := a.attempts[e.tx.Hex()]
		if !ok || d.Pubkey != e.pubkey {
			a.addViolation("transaction %s deposited for %s but is not a logged attempt", e.tx, e.pubkey)
		}
		if e.gwei != stakeGwei {
			a.addViolation("%s has a deposit of %d gwei, not %d", e.pubkey, e.gwei, uint64(stakeGwei))
		}
		if a.ledger.poolWith(e.credentials) == "" {
			a.addViolation("%s was deposited with credentials %s, not those of a pool", e.pubkey, e.credentials)
		}
	}
}

// auditPayments checks that each transaction of the account is one deposit or stake change, and
// that nonces have no gaps.
func (a *audit) auditPayments() {
	for i, p := range a.ledger.payments {
		if p.nonce != uint64(i) {
			a.addViolation("transaction %d of the account has nonce %d", i, p.nonce)
		}
		d, logged := a.attempts[p.hash.Hex()]
		event, paid := a.byTx[p.hash]
		switch {
		case a.changed[p.hash]:
		case !logged:
			a.addViolation("nonce %d was used by transaction %s, which is not a logged attempt", p.nonce, p.hash)
		case p.failed:
			a.addViolation("nonce %d was used by transaction %s, which was reverted", p.nonce, p.hash)
		case !p.toDepositContract || p.wei.Cmp(weiOf(1)) != 0:
			a.addViolation("transaction %s pays %s wei instead of one deposit to the deposit contract", p.hash, p.wei)
		case !paid || event.pubkey != d.Pubkey:
			a.addViolation("transaction %s made no deposit for %s", p.hash, d.Pubkey)
		}
	}
}

// auditDeposits checks that each deposit in the state is final, and has a unique nonce and the
// right transaction.
func (a *audit) auditDeposits() {
	owner := map[int64]string{}
	for _, d := range a.deposits {
		if d.State != wire.DepositStateFinal {
			a.addViolation("the deposit for %s is %s, not final", d.Pubkey, d.State)
		}
		for _, l := range d.Losses {
			a.addViolation("the deposit for %s counts nonce %d as lost: %s", d.Pubkey, l.Nonce, l.Reason)
		}
		for _, attempt := range d.Attempts {
			if attempt.Nonce != d.Nonce {
				a.addViolation("the deposit for %s has attempts at the nonces %d and %d",
					d.Pubkey, d.Nonce, attempt.Nonce)
			}
		}
		if other, twice := owner[d.Nonce]; twice && len(d.Attempts) > 0 {
			a.addViolation("%s and %s have the same nonce %d", other, d.Pubkey, d.Nonce)
		}
		if len(d.Attempts) > 0 {
			owner[d.Nonce] = d.Pubkey
		}
		if a.events[d.Pubkey] == 0 {
			a.addViolation("the chain has no deposit for %s", d.Pubkey)
		} else if e, ok := a.byTx[common.HexToHash(d.TxHash)]; !ok || e.pubkey != d.Pubkey {
			a.addViolation("the deposit for %s has the wrong transaction %s in the state", d.Pubkey, d.TxHash)
		}
	}
}

// auditAccount compares the next nonce with the chain.
func (a *audit) auditAccount() {
	if len(a.accounts) != 1 {
		a.addViolation("the state has %d funding accounts, not 1", len(a.accounts))
		return
	}
	account := a.accounts[0]
	l := a.ledger
	if account.FirstNonce != 0 || len(account.GivenUp) != 0 || account.Stop.Reason != "" {
		a.addViolation("the account started at nonce %d, skipped %v, is stopped: %q",
			account.FirstNonce, account.GivenUp, account.Stop.Reason)
	}
	next := uint64(account.NextNonce) //nolint:gosec // never negative
	if next != l.latestNonce || next != l.pendingNonce || next != uint64(len(l.payments)) {
		a.addViolation(
			"the next nonce is %d in the state, %d on the chain and %d with geth's pool after %d transactions",
			next, l.latestNonce, l.pendingNonce, len(l.payments))
	}
}

// auditMoney checks that the account only paid deposits, stake changes and fees.
func (a *audit) auditMoney() {
	left := new(big.Int).Set(a.ledger.firstBalance)
	for _, p := range a.ledger.payments {
		if !p.failed {
			left.Sub(left, p.wei)
		}
		left.Sub(left, p.feeWei)
	}
	if left.Cmp(a.ledger.balance) != 0 {
		a.addViolation("the account has %s wei instead of %s", a.ledger.balance, left)
	}
	if want := new(big.Int).Add(weiOf(len(a.deposits)), a.toppedUp); a.ledger.stake.Cmp(want) != 0 {
		a.addViolation("the deposit contract has %s wei instead of %s", a.ledger.stake, want)
	}
}

func weiOf(stakes int) *big.Int {
	wei := big.NewInt(stakeGwei)
	return wei.Mul(wei, big.NewInt(params.GWei*int64(stakes)))
}
