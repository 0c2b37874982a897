package validators

import (
	"context"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Chain has the parameters of the beacon chain for slashing protection.
type Chain struct {
	GenesisTime           time.Time
	GenesisValidatorsRoot [32]byte
	// CapellaForkVersion is the fork version with which exits are signed. It is zero if it is unknown.
	CapellaForkVersion [4]byte
	SecondsPerSlot     int64
	SlotsPerEpoch      int64
}

// watermarkMargin is added to the slot of a proof of termination, in slots. It allows for the clock that timed the proof
// being behind the clock of the previous holder.
const watermarkMargin = 2

// slotAt is the slot at a time, 0 before the genesis.
func (c Chain) slotAt(t time.Time) int64 {
	return max(0, int64(t.Sub(c.GenesisTime)/time.Second)/c.SecondsPerSlot)
}

// signedUntil returns a slot whose low watermark covers the block, the target epoch and the source epoch in a history. The
// watermark of a slot has the previous epoch as its source, so the slot must be at least one epoch after the history's
// source.
func (c Chain) signedUntil(h *fsmpb.SigningHistory) int64 {
	last := h.GetAttestation()
	epoch := last.GetTarget()
	if source := last.GetSource(); source > 0 {
		epoch = max(epoch, source+1)
	}
	return max(httpserver.Int(h.GetBlock().GetSlot()), httpserver.Int(epoch)*c.SlotsPerEpoch)
}

// signedRecently reports whether the keystores must be withheld because the remote signer used one of the keys in this epoch
// or the one before. That applies only to a validator client that imports no low watermarks.
func (s *Service) signedRecently(view *fsm.View, body allocationBody, a *fsmpb.Allocation) bool {
	if body.Recipient == nil || body.SlashingProtection || s.cfg.Chain == nil || a.GetRemote() {
		return false
	}
	chain := s.cfg.Chain
	epoch := chain.slotAt(time.Now()) / chain.SlotsPerEpoch
	return slices.ContainsFunc(a.GetKeys(), func(pubkey []byte) bool {
		h := view.SigningHistory(pubkey)
		return (h.GetAttestation() != nil || h.GetBlock() != nil) && chain.signedUntil(h)/chain.SlotsPerEpoch >= epoch-1
	})
}

// watermarks are the low watermarks that the holder must import before it signs.
func (s *Service) watermarks(ctx context.Context, view *fsm.View, a *fsmpb.Allocation) wire.SlashingProtection {
	chain := s.cfg.Chain
	w := wire.SlashingProtection{
		GenesisValidatorsRoot: httpserver.Hex(chain.GenesisValidatorsRoot[:]), GenesisTime: chain.GenesisTime.Unix(),
		SecondsPerSlot: chain.SecondsPerSlot, SlotsPerEpoch: chain.SlotsPerEpoch,
	}
	for _, pubkey := range a.GetKeys() {
		w.Slot = max(w.Slot, chain.signedUntil(view.SigningHistory(pubkey)))
		if ms := view.Key(pubkey).GetProvenWallMs(); ms > 0 {
			w.Slot = max(w.Slot, chain.slotAt(time.UnixMilli(ms))+watermarkMargin)
		}
	}
	w.SourceEpoch = s.sourceEpoch(ctx, view, a, max(w.Slot, chain.slotAt(time.Now())))
	return w
}

// justifiedTimeout limits how long a beacon node delays an allocation.
const justifiedTimeout = 2 * time.Second

// sourceEpoch returns the highest source epoch that earlier holders can have signed up to a slot. That is the justified
// epoch, or a higher source in the keys' histories. It returns nil if the justified epoch is unknown. The holder then
// assumes the highest possible source, which is safe, but stops its attestations for as long as the chain justifies no
// epoch.
func (s *Service) sourceEpoch(ctx context.Context, view *fsm.View, a *fsmpb.Allocation, slot int64) *int64 {
	if s.cfg.JustifiedEpoch == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, justifiedTimeout)
	defer cancel()
	source, err := s.cfg.JustifiedEpoch(ctx, uint64(slot-slot%s.cfg.Chain.SlotsPerEpoch)) //nolint:gosec // not negative
	if err != nil {
		return nil // The controller for exits logs and measures failures of the beacon node.
	}
	for _, pubkey := range a.GetKeys() {
		source = max(source, view.SigningHistory(pubkey).GetAttestation().GetSource())
	}
	return new(httpserver.Int(source))
}
