package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// ChainTime is the current slot and time according to one node's clock.
type ChainTime struct {
	Slot, SlotsPerEpoch, SlotMS uint64
	// WallMS is the same moment in milliseconds since 1970.
	WallMS int64
}

// RestoreWatermark returns a slot of the last epoch for which the cluster may have signed messages
// that the last restore has erased from the state. It returns 0 if there was no restore.
func (v *View) RestoreWatermark(now ChainTime) uint64 {
	return uint64(max(0, restoreEnd(v.Meta(), now)))
}

// restoreEnd returns the last slot for which the cluster may have signed a message that the last
// restore has erased from the state, or [beforeGenesis] if there is none.
//
// It assumes that such signing continued until the restore was confirmed. The signer of every
// released version accepts messages up to the end of the next epoch, so the watermark covers that
// epoch too. The extra epoch is left out if the chain has shown a whole epoch without a signature.
func restoreEnd(m *fsmpb.Meta, now ChainTime) int64 {
	r := m.GetRestore()
	if r == nil {
		return beforeGenesis
	}
	last := now.Slot + unknownMarginSlots
	if !r.GetQuietEpoch() {
		last += now.SlotsPerEpoch
	}
	if r.GetOpen() {
		return slotBefore(last, 0, now.SlotMS)
	}
	// Wall clocks can be wrong, and cluster time stops without a leader. The shorter time gives the
	// later watermark.
	byWall := uint64(max(0, now.WallMS-r.GetConfirmedWallMs()))
	confirmedMS := uint64(max(1, r.GetConfirmedSecond())-1) * 1000
	byCluster := m.GetClusterTimeMs() - min(m.GetClusterTimeMs(), confirmedMS)
	return slotBefore(last, min(byWall, byCluster), now.SlotMS)
}
