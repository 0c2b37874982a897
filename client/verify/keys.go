package verify

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// compareKey checks that a key's state agrees with its deposit record and its DepositEvents. The
// details of the cluster's own deposits are checked separately, by comparison.compareDeposit.
func (c *comparison) compareKey(key validator.PublicKey, k wire.Key) {
	d, hasRecord := c.records.Deposits[key]
	usable := inUse(k) || k.State == wire.KeyStateResting
	events := c.events(key)
	switch {
	case hasRecord && !onChain(d, c.chain):
		if usable {
			c.addDifference(
				NotOnChain,
				key,
				"the key is %s, but its deposit was made on another chain (ID %d)",
				k.State,
				d.ChainID,
			)
		}
		c.compareUnrecordedEvents(key, events, false)
	case hasRecord:
		if usable && d.State != wire.DepositStateFinal {
			c.addDifference(NotPaid, key, "the key is %s, but its deposit is %s", k.State, d.State)
		}
		if k.WithdrawalCredentials != "" && d.WithdrawalCredentials != "" &&
			!strings.EqualFold(k.WithdrawalCredentials, d.WithdrawalCredentials) {
			c.addDifference(OtherDeposit, key, "the key has the withdrawal credentials %s, but its deposit has %s",
				k.WithdrawalCredentials, d.WithdrawalCredentials)
		}
	case k.External && k.RetiredReason != retiredForeign:
		c.compareExternalKey(key, k, events)
	case k.Adopted != (wire.Stake{}):
		c.compareAdoptedKey(key, k, events)
	case k.Imported && len(events) == 0:
		if !c.chain.mayPrecedeEvents(k) {
			c.addDifference(NotOnChain, key, "the imported key has no DepositEvent; "+
				"a genesis validator is recognized only if the servers have --beacon-api")
		}
	case k.Imported || k.RetiredReason == retiredForeign:
		c.compareUnrecordedEvents(key, events, true)
	case usable:
		c.addDifference(NotPaid, key, "the key is %s, but the cluster has no deposit for it", k.State)
	default:
		c.compareUnrecordedEvents(key, events, false)
	}
}

// inUse reports whether pods have the key, or can get it now.
func inUse(k wire.Key) bool {
	return k.State == wire.KeyStateFree || k.State == wire.KeyStateHeld || k.State == wire.KeyStateShared
}

// compareExternalKey checks a key whose deposit is paid by another party. The key's first valid
// deposit sets the withdrawal credentials, and later deposits are top-ups.
func (c *comparison) compareExternalKey(key validator.PublicKey, k wire.Key, events []Event) {
	c.compareUnrecordedEvents(key, events, true)
	credentials := cmp.Or(k.WithdrawalCredentials, k.Adopted.WithdrawalCredentials)
	first := slices.IndexFunc(events, func(e Event) bool { return c.fork == nil || e.Verify(*c.fork) == nil })
	usedAsPaid := inUse(k) && !k.NoDeposit
	quarantinedAsPaid := k.State == wire.KeyStateResting && !k.Imported
	switch {
	case c.chain.isAtGenesis(k):
		// The genesis state has set the credentials, so every event is a top-up.
	case first >= 0 && !strings.EqualFold(credentials, events[first].Credentials.String()):
		e := events[first]
		c.addDifference(OtherDeposit, key,
			"recorded withdrawal credentials %s, but the first deposit has %s, in transaction %s, block %d",
			credentials, e.Credentials, e.TxHash, e.BlockNumber)
	case first >= 0 || c.chain.mayPrecedeEvents(k):
	case len(events) > 0:
		c.addDifference(InvalidSignature, key,
			"none of the %d deposits for the key is valid, so their ETH is lost", len(events))
	case usedAsPaid || quarantinedAsPaid:
		c.addDifference(NotPaid, key, "the key is %s, but its payer has made no deposit", k.State)
	}
}

// retiredForeign is the retirement reason that the cluster records when a third party has made a
// deposit for a key.
const retiredForeign = "foreign"

// compareUnrecordedEvents checks the DepositEvents of a key for which the cluster has recorded no
// deposit on this chain. A deposit from one of the cluster's funding accounts is always reported as
// a discrepancy, because it should have been recorded. A third-party deposit is reported too,
// unless thirdPartyExpected is true.
func (c *comparison) compareUnrecordedEvents(key validator.PublicKey, events []Event, thirdPartyExpected bool) {
	for _, e := range events {
		switch tx := c.chain.Transactions[e.TxHash]; {
		case c.isFundingAccount(tx.From):
			c.addDifference(PaidTwice, key, "unrecorded deposit of funding account %s in transaction %s, block %d",
				tx.From, e.TxHash, e.BlockNumber)
		case !thirdPartyExpected:
			c.addDifference(ForeignPayment, key,
				"%s paid %d gwei in transaction %s, block %d; the cluster has no deposit for the key",
				tx.From, e.AmountGwei, e.TxHash, e.BlockNumber)
		}
	}
}

// compareAdoptedKey checks an adopted key, which is a key that already had a deposit on the chain
// when the cluster derived it. It compares the cluster's record of that deposit with the key's
// events.
func (c *comparison) compareAdoptedKey(key validator.PublicKey, k wire.Key, events []Event) {
	stake := k.Adopted
	found := false
	for _, e := range events {
		tx := c.chain.Transactions[e.TxHash]
		switch {
		//nolint:gosec // not negative
		case !found && sameHash(stake.TxHash, [32]byte{}) && e.BlockNumber <= uint64(stake.BlockNumber):
			found = true // The key was found in the beacon state, which does not name transactions.
		case sameHash(stake.TxHash, e.TxHash):
			found = true
			//nolint:gosec // not negative
			if uint64(stake.AmountGwei) != e.AmountGwei || uint64(stake.BlockNumber) != e.BlockNumber ||
				!strings.EqualFold(stake.WithdrawalCredentials, e.Credentials.String()) {
				c.addDifference(OtherDeposit, key,
					"recorded %d gwei and credentials %s in block %d, "+
						"but the chain has %d gwei and credentials %s in block %d",
					stake.AmountGwei, stake.WithdrawalCredentials, stake.BlockNumber, e.AmountGwei,
					e.Credentials, e.BlockNumber)
			}
		case c.isFundingAccount(tx.From):
			c.addDifference(PaidTwice, key,
				"the adopted key already had a deposit, but funding account %s paid again in transaction %s, block %d",
				tx.From, e.TxHash, e.BlockNumber)
		default:
			c.addDifference(ForeignPayment, key,
				"%s paid %d gwei in transaction %s, block %d, in addition to the deposit that is recorded for the key",
				tx.From, e.AmountGwei, e.TxHash, e.BlockNumber)
		}
	}
	if !found && !c.chain.mayPrecedeEvents(k) {
		c.addDifference(NotOnChain, key,
			"the key is recorded with a deposit in transaction %s, block %d, but that deposit has no DepositEvent",
			stake.TxHash, stake.BlockNumber)
	}
}

// mayPrecedeEvents reports whether it is acceptable that no DepositEvent was found for a key. That
// is the case if the beacon chain knows the validator and the cluster did not pay for it. Such a
// validator may come from the genesis state, or from a deposit before the start block. The result
// is always false on mainnet, where even the genesis validators made deposits.
func (c *Chain) mayPrecedeEvents(k wire.Key) bool {
	isKnown := k.ValidatorIndex != nil && (k.Imported || isFromState(k))
	return c.isAtGenesis(k) || (c.ID != mainnetID && isKnown)
}

const mainnetID = 1

// isAtGenesis reports whether the servers' beacon node has shown the key as a genesis validator.
func (c *Chain) isAtGenesis(k wire.Key) bool {
	return c.ID != mainnetID && isFromState(k) && k.Adopted.BlockNumber == 0
}

// isFromState reports whether the key's stake was found in the beacon state, which names no
// transaction.
func isFromState(k wire.Key) bool {
	return k.Adopted != (wire.Stake{}) && sameHash(k.Adopted.TxHash, [32]byte{})
}
