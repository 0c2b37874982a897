package beacon

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// address is an account on the execution layer.
type address [20]byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (a *address) UnmarshalText(text []byte) error {
	var decoded bits
	if decoded.UnmarshalText(text) != nil || len(decoded) != len(a) {
		return fmt.Errorf("%.80q is not an address", text)
	}
	*a = address(decoded)
	return nil
}

func (a *address) String() string { return validator.FormatAddress(*a) }

// Transaction is the last transaction of an execution block. All fields are zero if the block has none.
type Transaction struct {
	From, To   [20]byte
	ToContract bool
}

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
	accepted []address
	// uncertain is true if the pool may have had yet another address.
	uncertain bool
}

func (c *circumstances) debtOf(k *fsmpb.Key, slot uint64) (d debt) {
	at := c.clock.timeOf(slot)
	// A block is built during its slot, so an address that was set within the slot is right too.
	for _, t := range []time.Time{at, at.Add(-c.settling()), at.Add(-c.clock.epoch()), at.Add(c.clock.slot)} {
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
func (w *Watcher) paymentOf(ctx context.Context, c *client, b *block, d debt) (payment, address) {
	if len(d.accepted) == 0 && !d.uncertain {
		return paidAsOwed, address{}
	}
	named, err := c.feeRecipientOf(ctx, b)
	if err == nil && slices.Contains(d.accepted, named) {
		return paidAsOwed, named
	}
	result := paidElsewhere
	if err == nil && b.bid == nil {
		result, err = w.builderPayment(ctx, b.payload, d)
	}
	if err != nil {
		w.log.Warn("cannot check who was paid for a block", "slot", b.slot, "reason", err)
		return paymentUnknown, named
	}
	if result == paidElsewhere && d.uncertain {
		return paymentUnknown, named
	}
	return result, named
}

// feeRecipientOf returns the address that a block names for its proposer's fees.
func (c *client) feeRecipientOf(ctx context.Context, b *block) (address, error) {
	switch {
	case b.payload != nil:
		return b.payload.FeeRecipient, nil
	case b.bid == nil:
		return address{}, fmt.Errorf("the block from beacon node %s has neither a payload nor a bid", c.url)
	case b.bid.Builder != selfBuilt:
		return b.bid.FeeRecipient, nil
	}
	// The bid of a self-built block pays nothing, and Lighthouse leaves its address zero. Only the payload says who was paid.
	var envelope struct {
		Data struct {
			Message struct {
				Payload payload `json:"payload"`
			} `json:"message"`
		} `json:"data"`
	}
	path := "/eth/v1/beacon/execution_payload_envelopes/" + b.root.String()
	if err := c.read(ctx, path, maxBlock, func(in *json.Decoder) error { return in.Decode(&envelope) }); err != nil {
		return address{}, err
	}
	revealed := envelope.Data.Message.Payload
	if revealed.BlockHash != b.bid.BlockHash {
		return address{}, fmt.Errorf("beacon node %s serves another payload than the block's", c.url)
	}
	return revealed.FeeRecipient, nil
}

// builderPayment judges a block from before Gloas that names another fee recipient. A builder names itself, and the block's last
// transaction pays the proposer. Any account can send it, because a relay that adjusts a bid pays from its own. If the builder
// calls another contract instead, that may have forwarded the payment.
func (w *Watcher) builderPayment(ctx context.Context, p *payload, d debt) (payment, error) {
	lookUp := w.nodes.cfg.LastTransaction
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
func (w *window) lostPayload(b *block) bool { return w.lacksPayload(b) && b.bid.Gwei == 0 }

// builderQuorumPercent is BUILDER_PAYMENT_THRESHOLD_NUMERATOR over its denominator in the consensus specifications.
const builderQuorumPercent = 60

// mayBeUnpaid reports whether a builder's payload is missing, and the block got too few of its slot's votes to make the builder pay
// anyway (process_builder_pending_payments). The protocol weighs votes by balance. Blocks do not show that, so each counts as one.
func (w *window) mayBeUnpaid(b *block, k *committees) bool {
	if !w.lacksPayload(b) {
		return false
	}
	var voters bits
	for _, later := range w.blocks {
		for _, a := range later.attestations {
			forBlock := uint64(a.Data.Slot) == b.slot && a.Data.Head == b.root
			if forBlock && k.addVoters(&voters, a) != nil {
				return true
			}
		}
	}
	votersPerSlot := float64(k.active) / float64(w.perEpoch)
	return 100*float64(voters.count()) < builderQuorumPercent*votersPerSlot
}

func (w *window) lacksPayload(b *block) bool {
	next := w.lengthUpTo(b.root)
	if b.bid == nil || next == len(w.blocks) {
		return false
	}
	nextBid := w.blocks[next].bid
	return nextBid != nil && nextBid.ParentHash != b.bid.BlockHash
}
