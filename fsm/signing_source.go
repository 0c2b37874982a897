package fsm

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file handles the source epoch that a low watermark assumes. The remote signer sets such a
// watermark when it does not know what a key's former signer has signed (signing.go).
//
// A former signer that stopped in epoch 100 may have voted with the source 99. A later vote with a
// lower source would surround that vote, so the watermark assumes the source 99. If the chain has
// justified only epoch 90, the key cannot attest until the chain justifies again, and a chain that
// needs this key's votes will never justify again.
//
// The assumption is right if the former signer followed another chain, which only the operator can
// know. If she confirms that the former signer followed the same chain as the servers' beacon
// nodes, that signer's source was at most 90. That holds only for votes up to the epoch of the
// beacon nodes' head, so the head must be in epoch 100 or later.
//
// A history therefore keeps three things apart:
//
//   - Attestation.Source was signed or imported. It never decreases.
//   - AssumedSource comes from a watermark. A confirmation lowers it, and the next signed
//     attestation ends it.
//   - SourceBound is a confirmation for a history that has no watermark yet. The confirmation says
//     nothing about a later signer, so every change of the history deletes it ([copyHistory]).

// indexAssumed has the histories with an assumed source, the highest first.
const indexAssumed = "assumed"

func hasAssumedSource(h *fsmpb.SigningHistory) bool { return h.GetAssumedSource() > 0 }

func assumedSourceKey(h *fsmpb.SigningHistory) []byte {
	return append(orderKey(^h.GetAssumedSource()), h.GetPubkey()...)
}

// LowestSource returns the lowest source epoch that the history allows for a new attestation.
func LowestSource(h *fsmpb.SigningHistory) uint64 {
	return max(h.GetAttestation().GetSource(), h.GetAssumedSource())
}

// AssumedAbove returns the histories whose assumed source is above an epoch.
func (v *View) AssumedAbove(epoch uint64) (list []*fsmpb.SigningHistory) {
	for h := range rows(v.txn, tableSigningHistory, indexAssumed) {
		if h.GetAssumedSource() <= epoch {
			break
		}
		list = append(list, h)
	}
	return list
}

// assumeWatermark is like [endUnknownHistory], but stores the watermark's source as assumed.
func assumeWatermark(h *fsmpb.SigningHistory, epoch, slotsPerEpoch uint64) *fsmpb.SigningHistory {
	next := endUnknownHistory(h, epoch, slotsPerEpoch)
	assumed := LowestSource(next)
	if bound := h.GetSourceBound(); bound != nil && bound.GetHeadEpoch() >= epoch {
		assumed = min(assumed, bound.GetJustifiedEpoch())
	}
	next.Attestation = &fsmpb.SignedAttestation{Source: h.GetAttestation().GetSource(), Target: epoch}
	setAssumedSource(next, assumed)
	return next
}

// setAssumedSource sets the assumed source to epoch, or clears it if the signed source is at least
// as high.
func setAssumedSource(h *fsmpb.SigningHistory, epoch uint64) {
	h.AssumedSource = 0
	if epoch > h.GetAttestation().GetSource() {
		h.AssumedSource = epoch
	}
}

// withoutAssumption returns a history for another signer. Other signers know only one source epoch,
// so the result has the higher of the signed and the assumed source.
func withoutAssumption(h *fsmpb.SigningHistory) *fsmpb.SigningHistory {
	next := copyHistory(h)
	next.AssumedSource = 0
	if source := LowestSource(h); source > h.GetAttestation().GetSource() {
		next.Attestation = &fsmpb.SignedAttestation{Source: source, Target: h.GetAttestation().GetTarget()}
	}
	return next
}

// ChainConfirmed is the result of a ConfirmChain command.
type ChainConfirmed struct {
	// Lowered counts the keys that may now attest with the justified epoch as their source.
	Lowered int
	// Unaffected counts the keys that already could.
	Unaffected int
	// LeftOut counts the keys that another party may still use, and those that are not in use.
	LeftOut int
	// HighestJustified is the value of [View.EverJustified]. In a confirmation for keystores, it is
	// the value of [View.HighestJustified] before the command.
	HighestJustified uint64
}

// confirmChain records an operator's confirmation that the keys' former signers followed the chain
// of the servers' beacon nodes. If one key is refused, none is changed. Repeating the command
// changes nothing more.
func (w signingTxn) confirmChain(c *fsmpb.ConfirmChain) Result {
	if c.GetKeystores() {
		return w.confirmKeystores(c)
	}
	bounded, counts, refusal := w.planConfirmation(c)
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	pubkeys := make([][]byte, len(bounded))
	for i, h := range bounded {
		mustInsert(w.txn, tableSigningHistory, h)
		pubkeys[i] = h.GetPubkey()
	}
	detail := audit.ConfirmedChain(c.GetJustifiedEpoch(), c.GetHeadSlot())
	w.recordKeys(auditaction.KeyConfirmChain, "", pubkeys, detail)
	return Result{Value: counts}
}

// ForeseeConfirmation returns what the command would do at the wall time wallMS, or its refusal.
func (v *View) ForeseeConfirmation(c *fsmpb.ConfirmChain, wallMS int64) (ChainConfirmed, *Refusal) {
	w := &entryTxn{txn: v.txn, meta: v.Meta(), cmd: &fsmpb.Command{WallMs: wallMS}}
	if refusal := refuseDuringRestore(w.meta); refusal != nil {
		return ChainConfirmed{}, refusal
	}
	if refusal := w.requireLevel(max(GenesisLevel, fieldsLevel(fsmpb.NewCommand(c)))); refusal != nil {
		return ChainConfirmed{}, refusal
	}
	if c.GetKeystores() {
		return w.signing().planKeystoreConfirmation(c)
	}
	_, counts, refusal := w.signing().planConfirmation(c)
	return counts, refusal
}

// planConfirmation returns the histories that the command changes.
func (w signingTxn) planConfirmation(
	c *fsmpb.ConfirmChain,
) (bounded []*fsmpb.SigningHistory, counts ChainConfirmed, _ *Refusal) {
	if refusal := checkConfirmedClock(c); refusal != nil {
		return nil, counts, refusal
	}
	slotsPerEpoch := c.GetSlotsPerEpoch()
	slot := max(c.GetHeadSlot(), c.GetPresentSlot())
	counts.HighestJustified = everJustified(w.meta)
	keys, refusal := w.keysToConfirm(c)
	if refusal != nil {
		return nil, counts, refusal
	}
	now := ChainTime{Slot: slot, SlotsPerEpoch: slotsPerEpoch, SlotMS: c.GetSlotMs(), WallMS: w.cmd.GetWallMs()}
	bound := &fsmpb.SourceBound{JustifiedEpoch: c.GetJustifiedEpoch(), HeadEpoch: c.GetHeadSlot() / slotsPerEpoch}
	var early *Refusal
	for _, k := range keys {
		h := w.signingHistory(k.GetPubkey())
		if signed := h.GetAttestation().GetSource(); signed > bound.GetJustifiedEpoch() {
			return nil, counts, refuseChainDisproved(k.GetPubkey(), signed, bound.GetJustifiedEpoch())
		}
		next, tooEarly := w.confirmedHistory(k, bound, now)
		switch {
		case tooEarly != nil:
			early = tooEarly
		case next != nil:
			counts.Lowered++
			bounded = append(bounded, next)
		case w.otherSignersHaveStopped(k):
			counts.Unaffected++
		default:
			counts.LeftOut++
		}
	}
	return bounded, counts, early
}

// confirmedHistory returns the key's history after a confirmation, or nil if it stays as it is.
func (w signingTxn) confirmedHistory(
	k *fsmpb.Key, bound *fsmpb.SourceBound, now ChainTime,
) (*fsmpb.SigningHistory, *Refusal) {
	h := w.signingHistory(k.GetPubkey())
	watermark := w.nextWatermark(k, now)
	if !w.otherSignersHaveStopped(k) || watermark.GetAssumedSource() <= bound.GetJustifiedEpoch() {
		return w.historyWithOutsideBound(k, h, bound, now)
	}
	if epoch := watermark.GetAttestation().GetTarget(); bound.GetHeadEpoch() < epoch {
		return nil, refuseChainHeadEarly(k.GetPubkey(), epoch, bound.GetHeadEpoch())
	}
	lowered := withSourceBound(h, bound)
	both, refusal := w.historyWithOutsideBound(k, lowered, bound, now)
	return cmp.Or(both, lowered), refusal
}

func checkConfirmedClock(c *fsmpb.ConfirmChain) *Refusal {
	slotsPerEpoch := c.GetSlotsPerEpoch()
	slot := max(c.GetHeadSlot(), c.GetPresentSlot())
	if slotsPerEpoch == 0 || slotsPerEpoch > maxSlotsPerEpoch || slot > maxSlot {
		return refuseSigningClockInvalid(slot, slotsPerEpoch)
	}
	return nil
}

// keysToConfirm returns the keys that the command names, without duplicates.
func (w signingTxn) keysToConfirm(c *fsmpb.ConfirmChain) (keys []*fsmpb.Key, _ *Refusal) {
	pool, refusal := w.pools().requirePool(c.GetPool())
	if refusal != nil {
		return nil, refusal
	}
	if c.GetAll() || c.GetPool() != "" {
		for k := range w.view().Keys(nil) {
			// Skip retired keys. Such a key may have continued to sign elsewhere, which says
			// nothing about the other keys and must not get the command refused.
			if k.GetRetiredReason() == "" && (c.GetAll() || PoolID(k) == pool.GetId()) {
				keys = append(keys, k)
			}
		}
		return keys, nil
	}
	seen := make(map[string]bool)
	for _, pubkey := range c.GetPubkeys() {
		k := w.key(pubkey)
		if k == nil {
			return nil, refuseKeyUnknown(hexName(pubkey))
		}
		if !seen[string(pubkey)] {
			keys = append(keys, k)
		}
		seen[string(pubkey)] = true
	}
	return keys, nil
}

// otherSignersHaveStopped reports whether the key is in use or about to be, and all its signers
// except the remote signer have stopped.
func (w signingTxn) otherSignersHaveStopped(k *fsmpb.Key) bool {
	confirmedStopped := IsQuarantinedWithoutPod(k) && k.GetProof() != nil && !IsContradicted(k)
	return confirmedStopped || k.GetState() == fsmpb.KeyState_KEY_STATE_FREE || w.view().IsWithSigner(k)
}

// nextWatermark returns the history against which the remote signer would now decide a message of
// the key.
func (w signingTxn) nextWatermark(k *fsmpb.Key, now ChainTime) *fsmpb.SigningHistory {
	h := w.view().SigningHistory(k.GetPubkey())
	switch {
	case h == nil && neverSigned(w.meta, k):
		return nil
	case h == nil, h.GetUnknown():
		return w.historyAfterOtherSigners(w.signingHistory(k.GetPubkey()), now)
	}
	return h
}

func withSourceBound(h *fsmpb.SigningHistory, bound *fsmpb.SourceBound) *fsmpb.SigningHistory {
	next := copyHistory(h)
	setAssumedSource(next, min(h.GetAssumedSource(), bound.GetJustifiedEpoch()))
	if h.GetUnknown() {
		next.SourceBound = bound
	}
	return next
}

// dropSourceBound deletes a confirmation, because the key has or has had a signer that the
// confirmation does not cover.
func (w signingTxn) dropSourceBound(pubkey []byte) {
	if h := w.signingHistory(pubkey); h.GetSourceBound() != nil || h.GetOutsideBound() != nil {
		h = copyHistory(h)
		h.OutsideBound = nil
		mustInsert(w.txn, tableSigningHistory, h)
	}
}

// endConfirmations undoes the confirmations of all keys. What a key has signed since then stays.
func (w signingTxn) endConfirmations() {
	for _, h := range collectRows(rowsFrom(w.txn, tableSigningHistory, nil)) {
		if next := withoutConfirmation(h); !proto.Equal(h, next) {
			mustInsert(w.txn, tableSigningHistory, next)
		}
	}
}

// withoutConfirmation returns a history without its bounds. If the history ends in a watermark,
// that assumes the highest possible source again.
func withoutConfirmation(h *fsmpb.SigningHistory) *fsmpb.SigningHistory {
	next := copyHistory(h)
	next.OutsideBound = nil
	last := h.GetAttestation()
	endsInWatermark := !h.GetUnknown() && len(last.GetSigningRoot()) == 0
	if endsInWatermark {
		setAssumedSource(next, max(last.GetTarget(), 1)-1)
	}
	return next
}

// checkAssumedSources checks that only a watermark has an assumed source, and that only a history
// without a watermark has a SourceBound.
func (c *invariantChecker) checkAssumedSources() {
	for h := range rowsFrom(c.view.txn, tableSigningHistory, nil) {
		last := h.GetAttestation()
		assumed := h.GetAssumedSource()
		if assumed > 0 && (assumed <= last.GetSource() || assumed >= last.GetTarget()) {
			c.failf("key %x has the assumed source %d beside the attestation %v", h.GetPubkey(), assumed, last)
		}
		k := c.view.Key(h.GetPubkey())
		inKeystore := k.GetState() == fsmpb.KeyState_KEY_STATE_HELD && !c.view.IsWithSigner(k)
		if h.GetSourceBound() != nil && (!h.GetUnknown() || inKeystore) {
			c.failf("key %x has a confirmed chain, but also a watermark or a keystore", h.GetPubkey())
		}
	}
}
