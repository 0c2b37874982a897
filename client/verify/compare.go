package verify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Kind is a kind of [Difference].
type Kind string

// These are the kinds of differences. Each difference is about either a key or an account's nonce.
const (
	// NotOnChain means that the cluster has a deposit that is not on the chain.
	NotOnChain Kind = "not-on-chain"
	// NotPaid means that the cluster can allocate a key whose deposit is missing or not finalized.
	NotPaid Kind = "not-paid"
	// PaidTwice means that the cluster's accounts made several deposits for a key.
	PaidTwice Kind = "paid-twice"
	// ForeignPayment means that a third party made a deposit for a key, and the cluster does not
	// know about it.
	ForeignPayment Kind = "foreign-payment"
	// OtherDeposit means that a deposit's amount, credentials or signature on the chain differ from
	// the cluster's record.
	OtherDeposit Kind = "other-deposit"
	// OtherPlace means that a deposit's block, account or nonce on the chain differ from the
	// cluster's record.
	OtherPlace Kind = "other-place"
	// InvalidSignature means that a deposit is invalid. The consensus layer ignores it, and its ETH
	// is lost.
	InvalidSignature Kind = "invalid-signature"
	// Unexplained means that the cluster's records do not explain a nonce. The nonce has no
	// recorded use, has several, or is recorded as used but is unused on the chain.
	Unexplained Kind = "unexplained-nonce"
	// ForeignTransaction means that another party used a funding account.
	ForeignTransaction Kind = "foreign-transaction"
)

// Difference is a difference between cluster and chain.
type Difference struct {
	Kind    Kind   `json:"kind"`
	Pubkey  string `json:"pubkey,omitempty"`
	Account string `json:"account,omitempty"`
	Nonce   int64  `json:"nonce,omitempty"`
	// Detail describes what the cluster has recorded and what the chain has.
	Detail string `json:"detail"`
}

// same reports whether two differences are equal except for Detail.
func (d Difference) same(e Difference) bool {
	return d.Kind == e.Kind && d.Pubkey == e.Pubkey && d.Account == e.Account && d.Nonce == e.Nonce
}

// comparison collects differences.
type comparison struct {
	records *Books
	chain   *Chain
	// fork is the genesis fork version; signatures are not checked if it is nil.
	fork    *[4]byte
	retired map[validator.PublicKey]string // retired has the reason for each retired key.
	topUps  map[common.Hash]bool           // topUps has the transactions of the cluster's top-ups.
	found   []Difference
}

// compare returns all differences between the cluster's records and the chain, in a stable order.
// It checks only the keys in known, because the events of other keys were not read.
func compare(books *Books, chain *Chain, known map[validator.PublicKey]bool, fork *[4]byte) []Difference {
	c := &comparison{records: books, chain: chain, fork: fork, retired: books.retired()}
	c.compareTopUps(known)
	for key, d := range books.Deposits {
		if known[key] && onChain(d, chain) {
			c.compareDeposit(key, d)
		}
	}
	for _, k := range books.Keys {
		if key, err := validator.ParsePublicKey(k.Pubkey); err == nil && known[key] {
			c.compareKey(key, k)
		}
	}
	for _, a := range books.Accounts {
		if a.ChainID == int64(chain.ID) { //nolint:gosec // chain IDs are below 2^63
			c.compareAccount(a)
		}
	}
	slices.SortFunc(c.found, func(a, b Difference) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Pubkey, b.Pubkey), cmp.Compare(a.Account, b.Account),
			cmp.Compare(a.Nonce, b.Nonce), cmp.Compare(a.Detail, b.Detail))
	})
	return c.found
}

// onChain reports whether a deposit was signed for this chain, or is not signed for any chain yet.
//
//nolint:gosec // not negative
func onChain(d wire.Deposit, c *Chain) bool { return d.ChainID == 0 || uint64(d.ChainID) == c.ID }

func (c *comparison) addDifference(kind Kind, key validator.PublicKey, format string, args ...any) {
	c.found = append(c.found, Difference{Kind: kind, Pubkey: key.String(), Detail: fmt.Sprintf(format, args...)})
}

// compareDeposit compares one deposit with the events for its key.
func (c *comparison) compareDeposit(key validator.PublicKey, d wire.Deposit) {
	var ours []Event
	for _, e := range c.events(key) {
		switch tx := c.chain.Transactions[e.TxHash]; {
		case slices.ContainsFunc(d.Attempts, func(a wire.Attempt) bool { return sameHash(a.TxHash, e.TxHash) }):
			ours = append(ours, e)
			c.compareEvent(key, d, e)
		case c.isFundingAccount(tx.From):
			c.addDifference(PaidTwice, key, "unrecorded transaction %s in block %d, nonce %d of funding account %s",
				e.TxHash, e.BlockNumber, tx.Nonce, tx.From)
		case c.retired[key] == retiredForeign:
			// The cluster knows about this deposit and has retired the key.
		default:
			c.addDifference(ForeignPayment, key, "%s paid %d gwei in transaction %s, block %d",
				tx.From, e.AmountGwei, e.TxHash, e.BlockNumber)
		}
	}
	if len(ours) > 1 {
		c.addDifference(PaidTwice, key, "%d of the transactions recorded for this deposit are on the chain", len(ours))
	}
	if len(ours) == 0 && (d.State == wire.DepositStateMined || d.State == wire.DepositStateFinal) {
		c.addDifference(
			NotOnChain,
			key,
			"the deposit is recorded as %s in transaction %s, block %d, but has no DepositEvent",
			d.State,
			d.TxHash,
			d.BlockNumber,
		)
	}
}

// compareEvent compares the cluster's record of a deposit with the DepositEvent that one of the
// deposit's transactions emitted.
func (c *comparison) compareEvent(key validator.PublicKey, d wire.Deposit, e Event) {
	if uint64(d.AmountGwei) != e.AmountGwei { //nolint:gosec // not negative
		c.addDifference(OtherDeposit, key, "recorded %d gwei, but the chain has %d", d.AmountGwei, e.AmountGwei)
	}
	if !strings.EqualFold(d.WithdrawalCredentials, e.Credentials.String()) {
		c.addDifference(OtherDeposit, key, "recorded withdrawal credentials %s, but the chain has %s",
			d.WithdrawalCredentials, e.Credentials)
	}
	if signature := fmt.Sprintf("0x%x", e.Signature[:]); !strings.EqualFold(d.Signature, signature) {
		c.addDifference(OtherDeposit, key, "recorded signature %s, but the chain has %s", d.Signature, signature)
	}
	if c.fork != nil {
		if err := e.Verify(*c.fork); err != nil {
			c.addDifference(InvalidSignature, key, "%v", err)
		}
	}
	tx := c.chain.Transactions[e.TxHash]
	if !strings.EqualFold(d.Account, tx.From.Hex()) || uint64(d.Nonce) != tx.Nonce { //nolint:gosec // not negative
		c.addDifference(OtherPlace, key,
			"recorded account %s and nonce %d, but transaction %s has account %s and nonce %d",
			d.Account, d.Nonce, e.TxHash, tx.From, tx.Nonce)
	}
	included := d.State == wire.DepositStateMined || d.State == wire.DepositStateFinal
	//nolint:gosec // not negative
	sameBlock := uint64(d.BlockNumber) == e.BlockNumber && sameHash(d.BlockHash, e.BlockHash)
	if included && (!sameBlock || !sameHash(d.TxHash, e.TxHash)) {
		c.addDifference(
			OtherPlace,
			key,
			"recorded transaction %s in block %d (%s), but the chain has %s in block %d (%s)",
			d.TxHash,
			d.BlockNumber,
			d.BlockHash,
			e.TxHash,
			e.BlockNumber,
			e.BlockHash,
		)
	}
}

// isFundingAccount reports whether the address is one of the cluster's funding accounts.
func (c *comparison) isFundingAccount(account common.Address) bool {
	return slices.ContainsFunc(c.records.Accounts, func(a wire.FundingAccount) bool {
		//nolint:gosec // chain IDs are below 2^63
		return a.ChainID == int64(c.chain.ID) && strings.EqualFold(a.Address, account.Hex())
	})
}

func sameHash(text string, hash common.Hash) bool { return strings.EqualFold(text, hash.Hex()) }

// compareTopUps compares the top-ups that the cluster has recorded with the DepositEvents on the
// chain. It collects their transaction hashes in c.topUps, so that the other checks do not mistake
// a top-up for a second deposit.
func (c *comparison) compareTopUps(known map[validator.PublicKey]bool) {
	c.topUps = make(map[common.Hash]bool)
	for _, s := range c.records.StakeChanges {
		key, err := validator.ParsePublicKey(s.Operation.Pubkey)
		isTopUp := s.Operation.Kind == wire.StakeOperationKindTopUp
		//nolint:gosec // not negative
		if err == nil && known[key] && isTopUp && uint64(s.ChainID) == c.chain.ID {
			c.compareTopUp(key, s)
		}
	}
}

func (c *comparison) compareTopUp(key validator.PublicKey, s wire.StakeChange) {
	at := slices.IndexFunc(c.chain.Events[key], func(e Event) bool {
		sentEvent := func(a wire.Attempt) bool { return sameHash(a.TxHash, e.TxHash) }
		return sameHash(s.TxHash, e.TxHash) || slices.ContainsFunc(s.Attempts, sentEvent)
	})
	if at < 0 {
		if s.State == wire.StakeChangeStateFinal {
			c.addDifference(NotOnChain, key, "top-up %s is final in transaction %s, block %d, but has no DepositEvent",
				s.ID, s.TxHash, s.BlockNumber)
		}
		return
	}
	e := c.chain.Events[key][at]
	c.topUps[e.TxHash] = true
	if uint64(s.Operation.AmountGwei) != e.AmountGwei { //nolint:gosec // not negative
		c.addDifference(OtherDeposit, key, "top-up %s: recorded %d gwei, but the chain has %d",
			s.ID, s.Operation.AmountGwei, e.AmountGwei)
	}
}

// events returns the events of a key, without the cluster's top-ups.
func (c *comparison) events(key validator.PublicKey) []Event {
	return slices.DeleteFunc(slices.Clone(c.chain.Events[key]), func(e Event) bool { return c.topUps[e.TxHash] })
}
