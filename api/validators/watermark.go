package validators

import (
	"context"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// Chain has the parameters of the beacon chain for slashing protection.
type Chain struct {
	GenesisTime           time.Time
	GenesisValidatorsRoot [32]byte
	// CapellaForkVersion is the fork version with which exits are signed. It is zero if it is
	// unknown.
	CapellaForkVersion [4]byte
	SecondsPerSlot     int64
	SlotsPerEpoch      int64
}

// clockOf returns the chain's clock, which is zero for a nil chain.
func clockOf(c *Chain) beaconapi.Clock {
	if c == nil {
		return beaconapi.Clock{}
	}
	return beaconapi.Clock{
		Genesis:  c.GenesisTime,
		Slot:     time.Duration(c.SecondsPerSlot) * time.Second,
		PerEpoch: uint64(c.SlotsPerEpoch), //nolint:gosec // positive
	}
}

// watermarkMargin is a safety margin in slots. A key's low watermark is at least this far after the
// slot in which its previous holder was proven to have stopped. The margin is needed because the
// clock that recorded that time may be behind the previous holder's clock.
const watermarkMargin = 2

// slotAt returns the beacon chain slot at time t, or 0 if t is before genesis.
func (c Chain) slotAt(t time.Time) int64 {
	return max(0, int64(t.Sub(c.GenesisTime)/time.Second)/c.SecondsPerSlot)
}

//nolint:gosec // none of these is negative
func (c Chain) timeAt(t time.Time) fsm.ChainTime {
	return fsm.ChainTime{
		Slot:          uint64(c.slotAt(t)),
		SlotsPerEpoch: uint64(c.SlotsPerEpoch),
		SlotMS:        uint64(c.SecondsPerSlot) * 1000,
		WallMS:        t.UnixMilli(),
	}
}

// signedUntil returns a low watermark for a key: a slot that covers everything in the key's signing
// history h. The slot is at least that of the last block, and lies in or after the last
// attestation's target epoch. Its epoch is also higher than that attestation's source epoch,
// because a watermark in epoch N covers source epochs only up to N-1.
func (c Chain) signedUntil(h *fsmpb.SigningHistory) int64 {
	last := h.GetAttestation()
	epoch := last.GetTarget()
	if source := last.GetSource(); source > 0 {
		epoch = max(epoch, source+1)
	}
	return max(httpserver.Int(h.GetBlock().GetSlot()), httpserver.Int(epoch)*c.SlotsPerEpoch)
}

// signedRecently reports whether a pod must wait for its keystores because the remote signer used
// one of the keys in this epoch or the one before. The pod's validator client does not know those
// signatures, and could sign a conflicting message. A client that imports low watermarks into its
// slashing protection is safe from that, and need not wait.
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

// watermarks returns the low watermarks that the pod must import into its slashing protection
// before it signs.
func (s *Service) watermarks(ctx context.Context, view *fsm.View, a *fsmpb.Allocation) wire.SlashingProtection {
	chain := s.cfg.Chain
	w := wire.SlashingProtection{
		GenesisValidatorsRoot: httpserver.Hex(chain.GenesisValidatorsRoot[:]), GenesisTime: chain.GenesisTime.Unix(),
		SecondsPerSlot: chain.SecondsPerSlot, SlotsPerEpoch: chain.SlotsPerEpoch,
		Slot: httpserver.Int(view.RestoreWatermark(chain.timeAt(time.Now()))),
	}
	margin := time.Duration(watermarkMargin*chain.SecondsPerSlot) * time.Second
	mayHaveSigned := !time.Now().Add(margin).Before(chain.GenesisTime)
	for _, pubkey := range a.GetKeys() {
		h := view.SigningHistory(pubkey)
		w.Slot = max(w.Slot, chain.signedUntil(h))
		mayHaveSigned = mayHaveSigned || h.GetAttestation() != nil || h.GetBlock() != nil
		if ms := view.Key(pubkey).GetProvenWallMs(); ms > 0 {
			stopped := time.UnixMilli(ms).Add(margin)
			w.Slot = max(w.Slot, chain.slotAt(stopped))
			mayHaveSigned = mayHaveSigned || !stopped.Before(chain.GenesisTime)
		}
	}
	w.BeforeGenesis = !mayHaveSigned && w.Slot == 0
	s.addSourceEpoch(ctx, view, a, &w)
	return w
}

// justifiedTimeout is how long an allocation request waits for the beacon node to report the
// justified epoch.
const justifiedTimeout = 2 * time.Second

// addSourceEpoch sets the source epoch for the low watermarks. It is an upper bound for the source
// of every attestation that the keys' previous holders may have signed, on any chain that one of
// the servers' beacon nodes has followed.
//
// It sets none if the justified epoch is unknown. The pod that receives the keys then assumes the
// highest possible source epoch. That is safe, but the pod cannot attest while the chain fails to
// justify new epochs.
func (s *Service) addSourceEpoch(ctx context.Context, view *fsm.View, a *fsmpb.Allocation, w *wire.SlashingProtection) {
	if s.cfg.JustifiedEpoch == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, justifiedTimeout)
	defer cancel()
	slot := max(w.Slot, s.cfg.Chain.slotAt(time.Now()))
	justified, err := s.cfg.JustifiedEpoch(ctx, uint64(slot-slot%w.SlotsPerEpoch)) //nolint:gosec // not negative
	if err != nil {
		return // The controller for exits logs and measures failures of the beacon node.
	}
	w.SourceEpoch = new(httpserver.Int(view.KeystoreSource(a.GetKeys(), justified)))
	highest := view.HighestJustified()
	for _, pubkey := range a.GetKeys() {
		highest = max(highest, view.OutsideSource(pubkey))
	}
	if highest > justified && s.cfg.PrevailingJustified != nil && !s.refusesVotes(view) {
		// The beacon node in use may be alone on a fork, which is no reason to warn the pod.
		perEpoch := uint64(w.SlotsPerEpoch) //nolint:gosec // positive
		justified = s.cfg.PrevailingJustified(ctx, perEpoch, justified)
	}
	if highest > justified {
		w.JustifiedEpoch = httpserver.Int(justified)
		w.HighestJustifiedEpoch = httpserver.Int(highest)
	}
}
