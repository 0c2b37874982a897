package watcher

import (
	"context"
	"slices"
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

// debt says who is owed the fees of a block.
type debt struct {
	// accepted has the pool's fee recipient in the block's slot, and then the one that it had shortly before. It is empty if any
	// address is right.
	accepted []beaconapi.Address
	// uncertain is true if the pool may have had yet another address.
	uncertain bool
}

func (c *circumstances) debtOf(k *fsmpb.Key, slot uint64) (d debt) {
	at := c.clock.TimeOf(slot)
	// A block is built during its slot, so an address that was set within the slot is right too.
	for _, t := range []time.Time{at, at.Add(-c.settling()), at.Add(-c.clock.Epoch()), at.Add(c.clock.Slot)} {
		owed, known := c.past.recipientAt(c.view, k, t)
		if owed != nil {
			d.accepted = append(d.accepted, *owed)
		} else if known {
			return debt{}
		}
		d.uncertain = d.uncertain || !known
	}
	return d
}

// paymentOf checks whether a block has paid its debt. It also returns the fee recipient that the block names.
func (w *Watcher) paymentOf(ctx context.Context, c *beaconapi.Client, b *beaconapi.Block, d debt) (payment, beaconapi.Address) {
	if len(d.accepted) == 0 && !d.uncertain {
		return paidAsOwed, beaconapi.Address{}
	}
	named, err := c.FeeRecipientOf(ctx, b)
	if err == nil && slices.Contains(d.accepted, named) {
		return paidAsOwed, named
	}
	result := paidElsewhere
	if err == nil && b.Bid == nil {
		result, err = w.builderPayment(ctx, b.Payload, d)
	}
	if err != nil {
		w.log.Warn("cannot check who was paid for a block", "slot", b.Slot, "reason", err)
		return paymentUnknown, named
	}
	if result == paidElsewhere && d.uncertain {
		return paymentUnknown, named
	}
	return result, named
}

// builderPayment judges a block from before Gloas that names another fee recipient. A builder names itself, and the block's last
// transaction pays the proposer. Any account can send it, because a relay that adjusts a bid pays from its own. If the builder
// calls another contract instead, that may have forwarded the payment.
func (w *Watcher) builderPayment(ctx context.Context, p *beaconapi.Payload, d debt) (payment, error) {
	lookUp := w.nodes.Config.LastTransaction
	if lookUp == nil {
		return paymentUnknown, nil
	}
	last, err := lookUp(ctx, p.BlockHash)
	switch {
	case err != nil:
		return paymentUnknown, err
	case slices.Contains(d.accepted, last.To):
		return paidAsOwed, nil
	case last.From == p.FeeRecipient && last.ToContract:
		return paymentUnknown, nil
	}
	return paidElsewhere, nil
}

// lostPayload reports whether a block earned nothing because the next block did not build on its payload.
func (w *window) lostPayload(b *beaconapi.Block) bool { return w.lacksPayload(b) && b.Bid.Gwei == 0 }

// builderQuorumPercent is BUILDER_PAYMENT_THRESHOLD_NUMERATOR over its denominator in the consensus specifications.
const builderQuorumPercent = 60

// mayBeUnpaid reports whether a builder's payload is missing, and the block got too few of its slot's votes to make the builder pay
// anyway (process_builder_pending_payments). The protocol weighs votes by balance. Blocks do not show that, so each counts as one.
func (w *window) mayBeUnpaid(b *beaconapi.Block, k *beaconapi.Committees) bool {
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

func (w *window) lacksPayload(b *beaconapi.Block) bool {
	next := w.lengthUpTo(b.Root)
	if b.Bid == nil || next == len(w.blocks) {
		return false
	}
	nextBid := w.blocks[next].Bid
	return nextBid != nil && nextBid.ParentHash != b.Bid.BlockHash
}
