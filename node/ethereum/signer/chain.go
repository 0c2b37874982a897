package signer

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// Chain has the parameters of the beacon chain.
type Chain struct {
	GenesisTime           time.Time
	GenesisValidatorsRoot [32]byte
	SecondsPerSlot        int64
	SlotsPerEpoch         int64
}

// slot returns the slot at the given time, or 0 before genesis.
func (c Chain) slot(now time.Time) uint64 {
	return uint64(max(0, int64(now.Sub(c.GenesisTime)/time.Second)) / c.SecondsPerSlot) //nolint:gosec // not negative
}

// check rejects a message for another chain. It also rejects a block or an attestation for a slot
// beyond the next epoch. Once such a message was signed, slashing protection would refuse all
// messages of that kind for earlier slots. The error for a future slot wraps ErrUnavailable rather
// than ErrRefused, since this node may be the one that has the wrong time.
func (c Chain) check(m *message.Message, now time.Time) error {
	if m.HasFork && m.GenesisValidatorsRoot != c.GenesisValidatorsRoot {
		return fmt.Errorf("%w: genesis_validators_root 0x%x belongs to another chain: expected 0x%x",
			ErrRefused, m.GenesisValidatorsRoot, c.GenesisValidatorsRoot)
	}
	if m.Block == nil && m.Attestation == nil {
		return nil
	}
	return c.checkEpoch(slotOf(m), now)
}

func (c Chain) checkEpoch(slot uint64, now time.Time) error {
	// Sign nothing earlier than one slot before genesis. A key gets no low watermark for slashing
	// protection if its former signer stopped before genesis, and after a restore that former
	// signer can be this cluster. The watermark's margin covers one slot.
	if early := c.GenesisTime.Sub(now); early > time.Duration(c.SecondsPerSlot)*time.Second {
		return fmt.Errorf("%w: genesis is in %s according to the cluster's clocks, "+
			"and no block or attestation is signed before genesis: correct the clocks",
			ErrUnavailable, early.Round(time.Second))
	}
	length := uint64(c.SlotsPerEpoch) //nolint:gosec // positive
	present := c.slot(now)
	next := present/length + 1
	if now.Before(c.GenesisTime) {
		next = 0 // The watermark of a restore at this time covers no epoch after epoch 0.
	}
	// The second condition allows for clock skew. It matters on chains with very short epochs,
	// where the tolerated skew can be longer than an epoch.
	if slot/length > next && slot > c.slot(now.Add(clockTolerance+time.Second)) {
		return fmt.Errorf(
			"%w: slot %d is in epoch %d, but the cluster's clocks are at slot %d in epoch %d: correct the clocks",
			ErrUnavailable, slot, slot/length, present, present/length)
	}
	return nil
}

// slotOf returns the slot of a block or an attestation, or 0 for other messages.
func slotOf(m *message.Message) uint64 {
	switch {
	case m.Block != nil:
		return m.Block.Slot
	case m.Attestation != nil:
		return m.Attestation.Slot
	}
	return 0
}
