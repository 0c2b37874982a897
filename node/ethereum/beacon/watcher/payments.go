package watcher

import (
	"context"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// payment says who got the fees of a block.
type payment uint8

const (
	paidAsOwed payment = iota
	paidElsewhere
	paymentUnknown
)

// owedFees is the result of [duty.Review.FeeRecipients].
type owedFees struct {
	accepted  []beaconapi.Address
	uncertain bool
}

// paymentVerdict says whether a block has paid the fees that it owes.
type paymentVerdict struct {
	result payment
	// paidTo got the fees. paidBy is the builder that sent them there, or nil if the block itself
	// names that address.
	paidTo beaconapi.Address
	paidBy *beaconapi.Address
	// burned is set if the fees went to the zero address, which is wrong whatever the pool accepts.
	burned bool
}

// paymentOf checks whether a block has paid the fees that it owes. If the block proves neither
// answer, the result is paymentUnknown.
func (w *Watcher) paymentOf(
	ctx context.Context, c *beaconapi.Client, b *beaconapi.Block, fees owedFees,
) paymentVerdict {
	acceptsAny := len(fees.accepted) == 0 && !fees.uncertain
	forbidsBurning := validator.ForbidsBurningFees(w.nodes.Config.Network.GenesisValidatorsRoot)
	if acceptsAny && !forbidsBurning {
		return paymentVerdict{result: paidAsOwed}
	}
	feeRecipient, err := c.FeeRecipientOf(ctx, b)
	var v paymentVerdict
	if err == nil {
		v, err = w.evaluatePayment(ctx, b, feeRecipient, fees)
		v.burned = v.burned || (feeRecipient == beaconapi.Address{} && v.result != paidAsOwed)
	}
	if err != nil {
		w.log.Warn("cannot check the fee recipient of a block", "slot", b.Slot, "reason", err)
	}
	switch {
	case forbidsBurning && v.burned:
		return paymentVerdict{result: paidElsewhere, paidBy: v.paidBy}
	case acceptsAny:
		return paymentVerdict{result: paidAsOwed}
	case err != nil, v.result == paidElsewhere && fees.uncertain:
		return paymentVerdict{result: paymentUnknown}
	}
	return v
}

func (w *Watcher) evaluatePayment(
	ctx context.Context, b *beaconapi.Block, feeRecipient beaconapi.Address, fees owedFees,
) (paymentVerdict, error) {
	namesPool := slices.Contains(fees.accepted, feeRecipient)
	hasBuildersBid := b.Bid != nil && b.Bid.Builder != beaconapi.SelfBuilt
	dependsOnPromise := hasBuildersBid && (b.Bid.Gwei == 0 || b.Bid.PromisedGwei > 0)
	lookUp := w.nodes.Config.Transactions
	switch {
	case namesPool && !dependsOnPromise:
		return paymentVerdict{result: paidAsOwed}, nil
	case !namesPool && b.Bid != nil:
		return paymentVerdict{result: paidElsewhere, paidTo: feeRecipient}, nil
	case lookUp == nil, w.chain.lacksPayload(b):
		return paymentVerdict{result: paymentUnknown}, nil
	case b.Bid == nil:
		list, err := lookUp(ctx, b.Payload.BlockHash)
		return fees.evaluateTransactions(list, feeRecipient), err
	}
	list, err := lookUp(ctx, b.Bid.BlockHash)
	if slices.ContainsFunc(lastOf(list, maxPaymentTransactions), fees.isPaidBy) {
		return paymentVerdict{result: paidAsOwed}, err
	}
	return paymentVerdict{result: paymentUnknown}, err
}

// maxPaymentTransactions is how many transactions at the end of a block count as its payment,
// whoever sent them. A relay that adjusts a bid pays from its own account.
const maxPaymentTransactions = 2

func (fees owedFees) isPaidBy(tx beaconapi.Transaction) bool {
	return !tx.Empty && slices.Contains(fees.accepted, tx.To)
}

func (fees owedFees) isNamedIn(tx beaconapi.Transaction) bool {
	return slices.ContainsFunc(fees.accepted, func(owed beaconapi.Address) bool {
		return owed == tx.To || strings.Contains(tx.Input, string(owed[:]))
	})
}

// evaluateTransactions evaluates a block from before Gloas that names another fee recipient. A
// builder names itself as the fee recipient, and pays the proposer with a transaction. The fees
// went elsewhere only if no transaction can have passed them on to the pool.
func (fees owedFees) evaluateTransactions(list []beaconapi.Transaction, feeRecipient beaconapi.Address) paymentVerdict {
	v := paymentVerdict{result: paidElsewhere, paidTo: feeRecipient}
	for i, tx := range list {
		atEnd := i >= len(list)-maxPaymentTransactions
		byBuilder := tx.From == feeRecipient
		mayForward := tx.ToContract && (byBuilder || (atEnd && !tx.Empty))
		switch {
		case fees.isPaidBy(tx) && (atEnd || byBuilder):
			return paymentVerdict{result: paidAsOwed}
		case mayForward, fees.isNamedIn(tx):
			v.result = paymentUnknown
		case atEnd && byBuilder && !tx.Empty:
			v.paidTo = tx.To
			v.paidBy = &feeRecipient
			v.burned = i == len(list)-1 && tx.To == beaconapi.Address{}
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
// weighs votes by balance. Blocks do not show the balances, so here all votes have the same weight.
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
