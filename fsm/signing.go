package fsm

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file decides whether the remote signer may sign a block or an attestation.
//
// # The decision
//
// Each key is decided on its own. The first of these checks that fails gives the refusal:
//
//  1. The request is well-formed ([checkSigningRequest], [checkPod]).
//  2. The gate lets the pod use the key for a duty (key_gate.go).
//  3. The key's history allows the message ([signingTxn.decideSignature]).
//
// A history stores only the highest slot of a block, the highest source and target epochs of an
// attestation, and the signing roots of that block and that attestation. It allows:
//
//   - the last block or attestation again, with the same signing root, so that a caller can retry
//     after a lost answer;
//   - a block with a higher slot;
//   - an attestation with a higher target, whose source is neither lower than the stored one nor
//     higher than its target.
//
// # States of a history
//
//	absent   The state has no history for the key. A decision treats that like an unknown history.
//	known    The history covers everything that the key has signed.
//	unknown  Another party may have signed messages that the history does not cover.
//
//	from           to       cause                                          function
//	absent         known    A key that never signed goes to the remote     beginCustody
//	                        signer.
//	absent         unknown  Any other key goes to the remote signer.       beginCustody
//	known          unknown  A pod gets the key as a keystore.              beginCustody
//	absent, known  unknown  An EIP-3076 file is imported.                  importHistory
//	absent, known  unknown  The key returns, is exported again, or ran     markHistoryUnknown
//	                        elsewhere.
//	known          unknown  A backup is restored.                          rewindHistories
//	known          unknown  An admin sets a network that may have another  requireNewWatermarks
//	                        genesis.
//	unknown        known    The key is asked to sign a new message.        decideAfterOtherSigners
//
// The last transition first raises the history to a watermark: the end of the epoch in which the
// other party was proven to have stopped. It also assumes a source epoch, because waiting alone
// does not prevent a surround vote (signing_source.go). The message is then decided against the
// raised history. After a restore, the watermark also covers the future duties that the cluster may
// have signed before the restore ([restoreEnd]).
//
// # Invariants
//
//   - The slot and the epochs of a history never decrease, even when a file is imported or a backup
//     is restored. Only an assumed source can decrease, and only if an operator confirms the chain.
//   - A new message is allowed only by a known history, which stores the message in the same log
//     entry.
//   - Every key that is with the remote signer has a history.
//   - Decisions and changes of the holder are ordered by the log, so a pod gets no new message
//     allowed after it lost the key.
//   - Every decision enters the running hash, so a node that decides differently is detected.
//
// The state machine has no clock, so the current slot comes with the command. The leader must not
// propose a message beyond the next epoch ([RefuseSlot]), because the key could sign nothing else
// until then.
//
// TestRestoresInAnyHistory compares all signatures of the remote signer and of other signers across
// moves, restores and differing clocks.

const (
	rootLength = 32
	// maxSlot keeps computations with slots within 64 bits.
	maxSlot = 1 << 48
	// maxSlotsPerEpoch is far above the epoch length of any network.
	maxSlotsPerEpoch = 1 << 16
	// maxSigningRefusals is how many refused signatures the state remembers, by pod and refusal
	// code. They are remembered so that a repeated refusal causes no further audit record.
	maxSigningRefusals = 10_000
)

// SignatureDecisions is the result of a DecideSignatures command. It has one element for each key,
// in the order of the command. The element is nil if the key may sign.
type SignatureDecisions []*Refusal

// decideSignatures decides for each key on its own whether it may sign a block or an
// attestation, and records what it signs. Repeating the command gives the same answers unless a
// key signed something else in between.
func (w signingTxn) decideSignatures(c *fsmpb.DecideSignatures) Result {
	if n := c.GetSlotsPerEpoch(); n == 0 || n > maxSlotsPerEpoch || c.GetPresentSlot() > maxSlot {
		return Result{Refusal: refuseSigningClockInvalid(c.GetPresentSlot(), n)}
	}
	if refusal := w.cluster().checkSignedRoot(c.GetGenesisValidatorsRoot()); refusal != nil {
		return Result{Refusal: refusal}
	}
	var list SignatureDecisions
	for _, r := range c.GetRequests() {
		invalid := checkSigningRequest(r, c.GetSlotsPerEpoch())
		for _, s := range r.GetSigners() {
			list = append(list, w.decideForPod(c, r, s, invalid)...)
		}
	}
	if slices.Contains(list, nil) {
		w.cluster().noteSignedRoot(c.GetGenesisValidatorsRoot())
	}
	return Result{Value: list}
}

// decideForPod decides which of one pod's keys may sign a message. If the request is malformed, the
// caller passes the refusal in the argument invalid, and every key gets that refusal. The command
// as a whole is not refused, because it also carries the requests of other pods.
func (w signingTxn) decideForPod(
	c *fsmpb.DecideSignatures, r *fsmpb.SigningRequest, s *fsmpb.KeysOfPod, invalid *Refusal,
) (list SignatureDecisions) {
	if invalid == nil {
		invalid = checkPod(s.GetPod())
	}
	for _, pubkey := range s.GetPubkeys() {
		refusal := invalid
		if refusal == nil {
			refusal = w.keys().gate().refuse(pubkey, Use{Purpose: ForDuty, Pod: s.GetPod()})
		}
		if refusal == nil {
			refusal = w.decideSignature(c, r, pubkey)
		}
		if refusal != nil && refusal.Code != LostRace {
			w.recordSigningRefusal(s.GetPod(), pubkey, refusal)
		}
		list = append(list, refusal)
	}
	return list
}

func checkSigningRequest(r *fsmpb.SigningRequest, slotsPerEpoch uint64) *Refusal {
	a := r.GetAttestation()
	slot := r.GetBlock().GetSlot()
	root := r.GetBlock().GetSigningRoot()
	if a != nil {
		slot = r.GetAttestationSlot()
		root = a.GetSigningRoot()
	}
	switch {
	case (r.GetBlock() != nil) == (a != nil), len(root) != rootLength, slot > maxSlot:
		return refuseSigningRequestInvalid(len(root), slot)
	case a != nil && a.GetTarget() != slot/slotsPerEpoch:
		return refuseAttestationSlotDiffers(slot, a.GetTarget())
	}
	return nil
}

// decideSignature checks a block or an attestation against the key's signing history, and stores
// the updated history. The caller has checked that the pod may use the key.
func (w signingTxn) decideSignature(
	c *fsmpb.DecideSignatures,
	r *fsmpb.SigningRequest,
	pubkey []byte,
) *Refusal {
	h := w.signingHistory(pubkey)
	next, refusal := decideMessage(h, r)
	switch {
	case next == nil && refusal == nil:
		// The key has signed this very message before.
	case h.GetUnknown() && w.follows(watermarksFollowProofs):
		next, refusal = w.decideAfterOtherSigners(h, r, c)
	case h.GetUnknown():
		next, refusal = decideUnknown(h, r, c.GetPresentSlot(), c.GetSlotsPerEpoch())
	case w.follows(conflictsAreExplained):
		refusal = explainRace(w.txn, h, r, explainWatermark(h, r, refusal))
	}
	if next != nil {
		mustInsert(w.txn, tableSigningHistory, next)
	}
	return refusal
}

// decideMessage returns the history after the message is signed, or a refusal. Both are nil if the
// message is a repeat.
func decideMessage(
	h *fsmpb.SigningHistory,
	r *fsmpb.SigningRequest,
) (*fsmpb.SigningHistory, *Refusal) {
	if a := r.GetAttestation(); a != nil {
		return decideAttestation(h, a)
	}
	return decideBlock(h, r.GetBlock())
}

// decideAfterOtherSigners decides whether a key may sign a message after another party may have
// used the key. It first sets a low watermark in the key's signing history, and then checks the
// message against that history.
//
// The current slot is the request's slot or the leader's slot, whichever is later. If those two
// slots differ by more than an epoch, one clock is wrong, and nothing is stored.
func (w signingTxn) decideAfterOtherSigners(
	h *fsmpb.SigningHistory, r *fsmpb.SigningRequest, c *fsmpb.DecideSignatures,
) (*fsmpb.SigningHistory, *Refusal) {
	slot := max(r.GetAttestationSlot(), r.GetBlock().GetSlot())
	present := c.GetPresentSlot()
	slotsPerEpoch := c.GetSlotsPerEpoch()
	if max(slot, present)-min(slot, present) > slotsPerEpoch {
		return nil, refuseSigningClocksDiffer(slot, present)
	}
	raised := w.historyAfterOtherSigners(h, ChainTime{
		Slot:          max(slot, present),
		SlotsPerEpoch: slotsPerEpoch,
		SlotMS:        c.GetSlotMs(),
		WallMS:        w.cmd.GetWallMs(),
	})
	next, refusal := decideMessage(raised, r)
	return cmp.Or(next, raised), explainWatermark(raised, r, refusal)
}

// historyAfterOtherSigners returns an unknown history with a low watermark at the end of the epoch
// in which the other party was proven to have stopped. If that was before genesis, the party cannot
// have signed anything, and no watermark is needed.
//
// That epoch is not computed from the proof's timestamp, because the clock may have been wrong.
// Instead, the time that has passed since the proof is subtracted from the current slot, and a
// margin is added.
func (w signingTxn) historyAfterOtherSigners(h *fsmpb.SigningHistory, now ChainTime) *fsmpb.SigningHistory {
	stoppedForMS := w.msSinceOtherSignersStopped(w.key(h.GetPubkey()))
	last := slotBefore(now.Slot+unknownMarginSlots, stoppedForMS, now.SlotMS)
	if w.follows(restoresEndInABarrier) {
		last = max(last, restoreEnd(w.meta, now))
	}
	isEmpty := h.GetAttestation() == nil && h.GetBlock() == nil
	if last < 0 && isEmpty && w.follows(watermarksBeginAtGenesis) {
		return &fsmpb.SigningHistory{Pubkey: h.GetPubkey()}
	}
	// Never set the watermark below an epoch that is already in the history. An imported history
	// can show that the key still signed after the other party was supposedly stopped.
	slotsPerEpoch := now.SlotsPerEpoch
	epoch := max(
		uint64(max(0, last))/slotsPerEpoch,
		h.GetAttestation().GetTarget(),
		h.GetBlock().GetSlot()/slotsPerEpoch,
	)
	if !w.follows(sourcesAreAssumed) {
		return endUnknownHistory(h, epoch, slotsPerEpoch)
	}
	return assumeWatermark(h, epoch, slotsPerEpoch)
}

// beforeGenesis stands for any slot below 0.
const beforeGenesis = -1

// slotBefore returns the slot that was ms milliseconds before a slot, or [beforeGenesis]. It
// subtracts nothing if the length of a slot is unknown.
func slotBefore(slot, ms, slotMS uint64) int64 {
	passed := uint64(0)
	if slotMS > 0 {
		passed = ms / slotMS
	}
	if passed > slot {
		return beforeGenesis
	}
	return int64(slot - passed) //nolint:gosec // slots are far below 2^63
}

// msSinceOtherSignersStopped returns how many milliseconds ago the key's previous signer was proven
// to have stopped, or 0 if that is unknown. Wall clocks can be wrong and cluster time advances in
// steps, so it measures with both and returns the shorter time. That is the safe choice, because it
// leads to a later watermark.
func (w signingTxn) msSinceOtherSignersStopped(k *fsmpb.Key) uint64 {
	restore := w.meta.GetRestore()
	second := max(k.GetProvenSecond(), restore.GetConfirmedSecond())
	byWall := w.cmd.GetWallMs() - max(k.GetProvenWallMs(), restore.GetConfirmedWallMs())
	if second == 0 || second > w.clusterSecond() || byWall < 0 {
		return 0
	}
	return min(uint64(w.clusterSecond()-second)*1000, uint64(byWall))
}

// explainWatermark changes the refusal to [LowWatermark] if the request conflicts only with a
// watermark, and not with a message that the key is known to have signed. A watermark is a block or
// an attestation without a signing root in the history. It comes from an import, or was set as a
// precaution.
func explainWatermark(h *fsmpb.SigningHistory, r *fsmpb.SigningRequest, refusal *Refusal) *Refusal {
	requested := r.GetAttestation()
	last := h.GetAttestation()
	switch {
	case refusal == nil, refusal.Code == LowWatermark:
	case requested == nil && len(h.GetBlock().GetSigningRoot()) == 0:
		return refuseBlockBelowWatermark(
			h.GetPubkey(), r.GetBlock().GetSlot(), h.GetBlock().GetSlot())
	case requested != nil && len(last.GetSigningRoot()) == 0 && requested.GetSource() <= requested.GetTarget():
		return refuseAttestationBelowWatermark(
			h.GetPubkey(), requested.GetSource(), requested.GetTarget(), LowestSource(h), last.GetTarget())
	}
	return refusal
}

// signingHistory returns the history of a key. If none is stored, it returns an empty history that
// is marked unknown.
func (w signingTxn) signingHistory(pubkey []byte) *fsmpb.SigningHistory {
	if h := rowByID(w.txn, tableSigningHistory, pubkey); h != nil {
		return h
	}
	return &fsmpb.SigningHistory{Pubkey: pubkey, Unknown: true}
}

// recordSigningRefusal writes an audit record the first time that a pod is refused with a given
// code. The rate limit for refusals applies. Allowed signatures are not audited.
func (w signingTxn) recordSigningRefusal(p *fsmpb.Pod, pubkey []byte, refusal *Refusal) {
	row := &fsmpb.SigningRefusal{PodUid: truncate(p.GetUid()), Code: string(refusal.Code)}
	if rowByID(w.txn, tableSigningRefusals, signingRefusalKey(row)) != nil {
		return
	}
	w.meta.NextSigningRefusal++
	row.Seq = w.meta.GetNextSigningRefusal()
	mustInsert(w.txn, tableSigningRefusals, row)
	oldest := lowestRow(w.txn, tableSigningRefusals, indexOrder)
	if row.GetSeq()-oldest.GetSeq() >= maxSigningRefusals {
		mustDelete(w.txn, tableSigningRefusals, oldest)
	}
	if !w.mayRecordRefusal() {
		w.meta.AuditLeftOut++
		return
	}
	w.appendAuditRecord(&fsmpb.Audit{
		Version: audit.Version,
		Term:    w.term,
		Action:  auditaction.KeySign.Name(),
		Object:  hexName(pubkey),
		Caller:  &fsmpb.Caller{Name: p.FullName(), Role: "pod", Credential: truncate(p.GetUid())},
		Outcome: audit.Refused(string(refusal.Code)),
		Detail:  truncate(refusal.Detail),
	})
}

func signingRefusalKey(r *fsmpb.SigningRefusal) []byte {
	return []byte(r.GetPodUid() + "\x00" + r.GetCode())
}

// SigningHistory returns what the key signed last, or nil if the state has no history for it.
func (v *View) SigningHistory(pubkey []byte) *fsmpb.SigningHistory {
	return rowByID(v.txn, tableSigningHistory, pubkey)
}

// RefuseSigner asks the gate whether the pod may use the key through the remote signer, for a
// message that cannot be slashed.
func (v *View) RefuseSigner(p *fsmpb.Pod, pubkey []byte) *Refusal {
	return v.RefuseUse(pubkey, Use{Purpose: ForMessage, Pod: p})
}

// ForeseeSignature tries to decide without a log entry whether the key may sign a block or an
// attestation. If final is false, the leader must propose a DecideSignatures command.
//
// Two answers can be final: allowing a repeat of the last message, and refusing a slashable
// message. Such a message stays slashable, because histories never decrease. A pod's first refusal
// with a given code usually still needs the command, which writes the audit record.
func (v *View) ForeseeSignature(
	p *fsmpb.Pod,
	pubkey []byte,
	r *fsmpb.SigningRequest,
) (refusal *Refusal, final bool) {
	h := v.SigningHistory(pubkey)
	if h == nil || v.RefuseUse(pubkey, Use{Purpose: ForDuty, Pod: p}) != nil {
		return nil, false //nolint:nilerr // only the command makes the refusal final
	}
	next, refusal := decideMessage(h, r)
	if refusal == nil {
		return nil, next == nil
	}
	if h.GetUnknown() || refusal.Code != Slashable {
		return refusal, false
	}
	if conflictsAreExplained.holdsIn(v.Meta()) {
		refusal = explainRace(v.txn, h, r, explainWatermark(h, r, refusal))
	}
	recorded := signingRefusalKey(&fsmpb.SigningRefusal{
		PodUid: truncate(p.GetUid()),
		Code:   string(refusal.Code),
	})
	return refusal, refusal.Code == LostRace ||
		rowByID(v.txn, tableSigningRefusals, recorded) != nil
}

// RemotePods returns the pods with this UID that have an allocation with the remote signer, or are
// in a shared pool.
func (v *View) RemotePods(uid string) (pods []*fsmpb.Pod) {
	for a := range rows(v.txn, tableAllocations, indexUID, []byte(uid+"\x00")...) {
		pods = append(pods, a.GetPod())
	}
	for m := range rows(v.txn, tablePoolPods, indexID, []byte(uid+"\x00")...) {
		pods = addPod(pods, m.GetPod())
	}
	return pods
}

// RefuseSlot returns the refusal for a message beyond the next epoch. The leader never proposes
// such a message, because after signing it the key could sign nothing else until that epoch.
func RefuseSlot(slot, present uint64) *Refusal {
	return refuseSigningClocksDiffer(slot, present)
}
