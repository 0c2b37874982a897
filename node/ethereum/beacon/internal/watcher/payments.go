package watcher

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/beaconapi"
)

// payment says who got the fees of a block.
type payment uint8

const (
	paidAsOwed payment = iota
	paidElsewhere
	paymentUnknown
)

// owedFees says who must get the fees of a block.
type owedFees struct {
	// accepted has the pool's fee recipient in the block's slot, and then the one that it had
	// shortly before. It is empty if any address is right.
	accepted []beaconapi.Address
	// uncertain is true if the pool may have had yet another address.
	uncertain bool
}

func (c *dutyContext) owedFeesOf(k *fsmpb.Key, slot uint64) (d owedFees) {
	at := c.clock.TimeOf(slot)
	// A block is built during its slot, so an address that was set within the slot is right too.
	for _, t := range []time.Time{at, at.Add(-c.settlingTime()), at.Add(-c.clock.Epoch()), at.Add(c.clock.Slot)} {
		owed, known := c.past.recipientAt(c.view, k, t)
		if owed != nil {
			d.accepted = append(d.accepted, *owed)
		} else if known {
			return owedFees{}
		}
		d.uncertain = d.uncertain || !known
	}
	return d
}

// paymentVerdict says whether a block has paid the fees that it owes.
type paymentVerdict struct {
	result payment
	// paidTo got the fees. paidBy is the builder that sent them there, or nil if the block itself
	// names that address.
	paidTo beaconapi.Address
	paidBy *beaconapi.Address
}

// paymentOf checks whether a block has paid the fees that it owes. Whatever the block does not
// prove is unknown.
func (w *Watcher) paymentOf(ctx context.Context, c *beaconapi.Client, b *beaconapi.Block, d owedFees) paymentVerdict {
	if len(d.accepted) == 0 && !d.uncertain {
		return paymentVerdict{result: paidAsOwed}
	}
	v, err := w.evaluatePayment(ctx, c, b, d)
	if err != nil {
		w.log.Warn("cannot check who was paid for a block", "slot", b.Slot, "reason", err)
	}
	if err != nil || (v.result == paidElsewhere && d.uncertain) {
		return paymentVerdict{result: paymentUnknown}
	}
	return v
}

func (w *Watcher) evaluatePayment(
	ctx context.Context, c *beaconapi.Client, b *beaconapi.Block, d owedFees,
) (paymentVerdict, error) {
	named, err := c.FeeRecipientOf(ctx, b)
	if err != nil {
		return paymentVerdict{}, err
	}
	namesPool := slices.Contains(d.accepted, named)
	hasBuildersBid := b.Bid != nil && b.Bid.Builder != beaconapi.SelfBuilt
	dependsOnPromise := hasBuildersBid && (b.Bid.Gwei == 0 || b.Bid.PromisedGwei > 0)
	lookUp := w.nodes.Config.Transactions
	switch {
	case namesPool && !dependsOnPromise:
		return paymentVerdict{result: paidAsOwed}, nil
	case !namesPool && b.Bid != nil:
		return paymentVerdict{result: paidElsewhere, paidTo: named}, nil
	case lookUp == nil, w.chain.lacksPayload(b):
		return paymentVerdict{result: paymentUnknown}, nil
	case b.Bid == nil:
		list, err := lookUp(ctx, b.Payload.BlockHash)
		return d.evaluateTransactions(list, named), err
	}
	list, err := lookUp(ctx, b.Bid.BlockHash)
	if slices.ContainsFunc(lastOf(list, maxPaymentTransactions), d.isPaidBy) {
		return paymentVerdict{result: paidAsOwed}, err
	}
	return paymentVerdict{result: paymentUnknown}, err
}

// maxPaymentTransactions is how many transactions at the end of a block count as its payment,
// whoever sent them. A relay that adjusts a bid pays from its own account.
const maxPaymentTransactions = 2

func (d owedFees) isPaidBy(tx beaconapi.Transaction) bool {
	return !tx.Empty && slices.Contains(d.accepted, tx.To)
}

func (d owedFees) isNamedIn(tx beaconapi.Transaction) bool {
	return slices.ContainsFunc(d.accepted, func(owed beaconapi.Address) bool {
		return owed == tx.To || strings.Contains(tx.Input, string(owed[:]))
	})
}

// evaluateTransactions evaluates a block from before Gloas that names another fee recipient. A
// builder names itself, and pays the proposer with a transaction. The fees went elsewhere only if
// no transaction can have passed them on to the pool.
func (d owedFees) evaluateTransactions(list []beaconapi.Transaction, named beaconapi.Address) paymentVerdict {
	v := paymentVerdict{result: paidElsewhere, paidTo: named}
	for i, tx := range list {
		atEnd := i >= len(list)-maxPaymentTransactions
		byBuilder := tx.From == named
		mayForward := tx.ToContract && (byBuilder || (atEnd && !tx.Empty))
		switch {
		case d.isPaidBy(tx) && (atEnd || byBuilder):
			return paymentVerdict{result: paidAsOwed}
		case mayForward, d.isNamedIn(tx):
			v.result = paymentUnknown
		case atEnd && byBuilder && !tx.Empty:
			v.paidTo = tx.To
			v.paidBy = &named
		}
	}
	return v
}

// lostPayload reports whether a block earned nothing because the next block did not build on its
// payload.
func (w *chainWindow) lostPayload(b *beaconapi.Block) bool {
	return w.lacksPayload(b) && b.Bid.Gwei == 0
}

// builderQuorumPercent is BUILDER_PAYMENT_THRESHOLD_NUMERATOR over its denominator in the consensus
// specifications.
const builderQuorumPercent = 60

// mayBeUnpaid reports whether a builder's payload is missing, and the block got too few of its
// slot's votes to make the builder pay anyway (process_builder_pending_payments). The protocol
// weighs votes by balance. Blocks do not show that, so each counts as one.
func (w *chainWindow) mayBeUnpaid(b *beaconapi.Block, k *beaconapi.Committees) bool {
	if !w.lacksPayload(b) {
		return false
	}
	var voters beaconapi.Bits
	for _, later := range w.blocks {
		for _, a := range later.Attestations {
			forBlock := uint64(a.Data.Slot) == b.Slot && a.Data.Head == b.Root
			if forBlock && k.AddVoters(&voters, a) != nil {
				return true
			}
		}
	}
	votersPerSlot := float64(k.Active) / float64(w.perEpoch)
	return 100*float64(voters.Count()) < builderQuorumPercent*votersPerSlot
}

func (w *chainWindow) lacksPayload(b *beaconapi.Block) bool {
	next := w.lengthUpTo(b.Root)
	if b.Bid == nil || next == len(w.blocks) {
		return false
	}
	nextBid := w.blocks[next].Bid
	return nextBid != nil && nextBid.ParentHash != b.Bid.BlockHash
}
