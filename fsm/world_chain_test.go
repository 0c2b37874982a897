package fsm

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file adds a beacon chain that stops justifying, and signers that follow another chain, which
// justifies every epoch.

const stalledVote = "vote after a confirmed chain"

// stall has the epochs in which the chain justifies nothing. The last one is excluded.
type stall struct{ from, to uint64 }

func (w *world) epoch() uint64 { return (w.slot - min(w.slot, w.genesis)) / testSlotsPerEpoch }

func epochBefore(epoch uint64) uint64 { return max(epoch, 1) - 1 }

// unusedEpoch is the first epoch for which nothing can have been signed yet. The chain's future may
// only change from there on.
func (w *world) unusedEpoch() uint64 { return w.epoch() + 3 }

// justifiedIn returns the source of the chain's attestations in an epoch.
func (w *world) justifiedIn(epoch uint64) uint64 {
	for _, s := range w.stalls {
		if s.from <= epoch && epoch < s.to {
			return w.justifiedIn(s.from - 1)
		}
	}
	return epochBefore(epoch)
}

func (w *world) isStalled() bool {
	return len(w.stalls) > 0 && w.stalls[len(w.stalls)-1].to == math.MaxUint64
}

func (w *world) stallChain() {
	if !w.isStalled() {
		w.stalls = append(w.stalls, stall{w.unusedEpoch(), math.MaxUint64})
	}
}

func (w *world) healChain() {
	if w.isStalled() {
		w.stalls[len(w.stalls)-1].to = w.unusedEpoch()
	}
}

// confirmChain runs "keys history confirm-chain". The operator confirms only what is true: she
// names no key that has voted on another chain. But she cannot know a key's later signers, and the
// servers' beacon node can lag by epochs.
func (w *world) confirmChain() {
	head := w.slot - pick(w, []uint64{0, 0, 1, 3 * testSlotsPerEpoch})
	c := &fsmpb.ConfirmChain{
		HeadSlot: head, JustifiedEpoch: w.justifiedIn(head / testSlotsPerEpoch),
		PresentSlot: w.clock(), SlotsPerEpoch: testSlotsPerEpoch, SlotMs: worldSlotMS,
	}
	for _, k := range w.keys(w.hasFollowedChain) {
		c.Pubkeys = [][]byte{k.GetPubkey()}
		if counts, _ := w.try(c).Value.(ChainConfirmed); counts.Lowered > 0 {
			w.confirmed[string(k.GetPubkey())] = true
		}
	}
}

func (w *world) hasFollowedChain(k *fsmpb.Key) bool {
	return !slices.ContainsFunc(w.signed[string(k.GetPubkey())], func(r *fsmpb.SigningRequest) bool {
		a := r.GetAttestation()
		return a != nil && a.GetSource() > w.justifiedIn(a.GetTarget())
	})
}

// noteVote counts an attestation that only a confirmation can have allowed.
func (w *world) noteVote(key []byte, a *fsmpb.SignedAttestation) {
	if a != nil && w.confirmed[string(key)] && a.GetSource()+2 < a.GetTarget() {
		w.reached[stalledVote] = true
	}
}

// rejoin lets the keys of the remote signer vote again on a chain that has stalled, as the manual
// says.
func (w *world) rejoin() {
	w.straying = false
	w.confirm()
	w.pass(2 * waitSlots)
	c := &fsmpb.ConfirmChain{
		HeadSlot: w.slot, JustifiedEpoch: w.justifiedIn(w.epoch()),
		PresentSlot: w.slot, SlotsPerEpoch: testSlotsPerEpoch, SlotMs: worldSlotMS,
	}
	for _, k := range w.keys(w.hasFollowedChain) {
		key := k.GetPubkey()
		c.Pubkeys = [][]byte{key}
		// An export and an import can have turned an assumed source into an imported one.
		imported := w.view().SigningHistory(key).GetAttestation().GetSource() > c.GetJustifiedEpoch()
		if !imported && w.view().IsWithSigner(k) && w.accepts(c) {
			w.forbid(LowestSource(w.view().SigningHistory(key)) > c.GetJustifiedEpoch(), stuck,
				"%.4x cannot attest", key)
		}
	}
}

var (
	stalledOpenings = []string{
		"remote lead mine lead duties", "remote grow-pool lead mine lead duties", "ask-a lead mine lead ask-a duties",
		"import-new lead duties", "import-new lead confirm-stopped chain-check wait remote duties",
	}
	stalledMoves = []string{
		"backup duties restore-last confirm", "backup duties total-loss confirm",
		"release confirm-stopped chain-check wait remote",
		"export duties import confirm-stopped chain-check wait remote", "elsewhere duties resume",
	}
	stalledLife = []string{
		"duties", "wait duties", "slot duties", "stray duties", "stray duties follow", "follow", "backup", "election",
		"confirm-chain", "confirm-chain duties", "wait confirm-chain", "wait duties confirm-chain duties",
		"confirm-stopped chain-check",
		"confirm-stopped chain-check wait remote", "release wait remote", "release remote",
		"confirm-chain release ask-a stray duties follow release wait remote duties",
		"confirm-chain elsewhere stray duties follow resume wait duties",
		"confirm-chain export stray duties follow import confirm-stopped chain-check wait remote duties",
		"release wait ask-a duties", "export duties import",
		"backup duties restore-last confirm", "confirm-chain backup stray duties follow total-loss confirm wait duties",
		"heal wait wait duties stall wait wait", "heal wait duties release confirm-stopped confirm-chain stall",
	}
)

// story builds a history. Each kind of history has its own random source, so that adding a kind
// changes no other.
type story struct {
	random *rand.Rand
	steps  []step
}

func newStory(seed, stream uint64) *story {
	return &story{random: rand.New(rand.NewPCG(seed, stream))}
}

// add appends the steps of one of the choices.
func (h *story) add(choices ...string) {
	for name := range strings.FieldsSeq(choices[h.random.IntN(len(choices))]) {
		h.steps = append(h.steps, step{name, h.random.Uint64()})
	}
}

// stalledIncident returns a history in which keys change their signers while the chain justifies
// nothing.
func stalledIncident(seed uint64) []step {
	h := newStory(seed, 3)
	h.add(stalledOpenings...)
	h.add("stall wait wait", "stall wait wait backup", "stall")
	for range 1 + h.random.IntN(2) {
		h.add(stalledLife...)
		h.add(stalledMoves...)
		h.add(stalledLife...)
		h.add(stalledLife...)
	}
	h.add("follow wait duties confirm-chain wait duties rejoin duties")
	return h.steps
}
