package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// This file adds the time before a chain's genesis.

const firstSlotVote = "remote vote of an imported key in epoch 0"

// postponeGenesis must be the first step of a history.
func (w *world) postponeGenesis() { w.genesis = w.slot + 10*testSlotsPerEpoch }

// approachGenesis lets time pass until a slot around genesis.
func (w *world) approachGenesis() {
	slot := w.genesis - min(w.genesis, 5) + w.random.Uint64N(7)
	w.pass(slot - min(slot, w.slot))
}

// skewedSlot returns the slot by one validator's or node's clock, which is negative before genesis.
// Any two are within the margin of each other.
func (w *world) skewedSlot() int64 {
	return int64(w.slot+w.random.Uint64N(unknownMarginSlots+1)-1) - int64(w.genesis)
}

// clock is like skewedSlot, but returns 0 before genesis, as the servers do.
func (w *world) clock() uint64 { return uint64(max(0, w.skewedSlot())) }

// nothingCanBeSigned repeats the API's condition for writing a slashing protection file without a
// watermark.
func (w *world) nothingCanBeSigned(key []byte) bool {
	h := w.view().SigningHistory(key)
	isEmpty := h.GetAttestation() == nil && h.GetBlock() == nil
	now := ChainTime{SlotsPerEpoch: testSlotsPerEpoch, SlotMS: worldSlotMS, WallMS: w.r.wall}
	return w.skewedSlot()+unknownMarginSlots < 0 && isEmpty && w.view().RestoreWatermark(now) == 0
}

func (w *world) noteFirstVote(key []byte, a *fsmpb.SignedAttestation) {
	if a != nil && a.GetTarget() == 0 && w.view().Key(key).GetImported() {
		w.reached[firstSlotVote] = true
	}
}

var (
	genesisOpenings = []string{
		"import-new lead",
		"import-new lead confirm-stopped chain-check wait remote",
		"import-new import-new lead confirm-stopped chain-check wait move remote",
		"import-new lead confirm-stopped chain-check wait ask-a",
		"remote grow-pool lead mine lead",
		"ask-a lead mine lead ask-a",
	}
	aroundGenesis = []string{
		"duties", "slot duties", "slot slot", "election", "backup",
		"duties restart-a duties", "duties release new-uid duties", "duties release remote duties",
		"duties confirm-stopped chain-check wait remote duties", "duties elsewhere duties resume",
		"duties release export duties", "duties restore-last confirm duties",
		"duties total-loss confirm duties", "duties total-loss confirm slot slot slot slot duties",
		"duties total-loss confirm half-wait slot slot duties",
	}
)

// genesisIncident returns a history in which keys change their signers around genesis.
func genesisIncident(seed uint64) []step {
	h := newStory(seed, 6)
	h.add("before-genesis beacon")
	h.add(genesisOpenings...)
	h.add("backup", "backup backup", "backup backup", "backup duties total-loss confirm")
	h.add("near-genesis", "near-genesis duties slot duties slot duties")
	h.add("", "", "duties total-loss confirm duties")
	for range 3 {
		h.add(aroundGenesis...)
	}
	h.add("slot duties half-wait duties wait duties repair")
	return h.steps
}
