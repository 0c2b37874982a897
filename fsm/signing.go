package fsm

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

const (
	rootLength = 32
	// maxSlot keeps computations with slots within 64 bits.
	maxSlot = 1 << 48
	// maxSlotsPerEpoch is far above that of any network.
	maxSlotsPerEpoch = 1 << 16
	// maxSigningRefusals is how many pods and reasons the state remembers to be in the audit log.
	maxSigningRefusals = 10_000
)

// SignatureDecisions is the value of a DecideSignatures command: for each key, in the order of
// the command, why it must not sign, nil if it may.
type SignatureDecisions []*Refusal

// decideSignatures decides for each key on its own whether it may sign a block or an
// attestation, and records what it signs. Repeating the command gives the same answers unless a
// key signed something else in between.
func (w *entryTxn) decideSignatures(c *fsmpb.DecideSignatures) Result {
	if n := c.GetSlotsPerEpoch(); n == 0 || n > maxSlotsPerEpoch || c.GetPresentSlot() > maxSlot {
		return Result{Refusal: refuseSigningClockInvalid(c.GetPresentSlot(), n)}
	}
	var list SignatureDecisions
	for _, r := range c.GetRequests() {
		invalid := checkSigningRequest(r, c.GetSlotsPerEpoch())
		for _, s := range r.GetSigners() {
			list = append(list, w.decideForPod(c, r, s, invalid)...)
		}
	}
	return Result{Value: list}
}

// decideForPod decides for the keys of one pod. Requests of several pods share a command, so an
// invalid one is refused alone.
func (w *entryTxn) decideForPod(
	c *fsmpb.DecideSignatures, r *fsmpb.SigningRequest, s *fsmpb.KeysOfPod, invalid *Refusal,
) (list SignatureDecisions) {
	if invalid == nil {
		invalid = checkPod(s.GetPod())
	}
	var a *fsmpb.Allocation
	if invalid == nil {
		a = w.allocation(s.GetPod())
	}
	for _, pubkey := range s.GetPubkeys() {
		refusal := invalid
		if refusal == nil {
			refusal = refuseSigner(w.txn, a, s.GetPod(), w.key(pubkey), pubkey)
		}
		if refusal == nil {
			refusal = w.refusePaused(s.GetPod(), pubkey)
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

// refuseSigner refuses a pod that does not hold the key through the remote signer now. a is the
// allocation of the pod's name.
func refuseSigner(txn *memdb.Txn, a *fsmpb.Allocation, p *fsmpb.Pod, k *fsmpb.Key, pubkey []byte) *Refusal {
	switch {
	case k == nil:
		return refuseKeyUnknown(hexName(pubkey))
	case signsInPool(txn, p, k):
	case k.GetState() != fsmpb.KeyState_KEY_STATE_HELD || k.GetHolder().GetUid() != p.GetUid() || podName(k.GetHolder()) != podName(p):
		return refuseSignerNotHolder(hexName(pubkey), podName(p), truncate(p.GetUid()))
	case !a.GetRemote():
		return refuseSignerHasKeystore(hexName(pubkey), podName(p))
	}
	return nil
}

// decideSignature decides for a key whose holder is the caller.
func (w *entryTxn) decideSignature(c *fsmpb.DecideSignatures, r *fsmpb.SigningRequest, pubkey []byte) *Refusal {
	h := w.signingHistory(pubkey)
	next, refusal := decideMessage(h, r)
	switch {
	case next == nil && refusal == nil: // a repeat
	case h.GetUnknown() && w.atLevel(PoolLevel):
		next, refusal = w.decideAfterOthers(h, r, c)
	case h.GetUnknown():
		next, refusal = decideUnknown(h, r, c.GetPresentSlot(), c.GetSlotsPerEpoch())
	case w.atLevel(PoolLevel):
		refusal = explainRace(w.txn, h, r, explainWatermark(h, r, refusal))
	}
	if next != nil {
		mustInsert(w.txn, tableSigningHistory, next)
	}
	return refusal
}

// decideMessage returns the history after a signature, nil if it does not change.
func decideMessage(h *fsmpb.SigningHistory, r *fsmpb.SigningRequest) (*fsmpb.SigningHistory, *Refusal) {
	if a := r.GetAttestation(); a != nil {
		return decideAttestation(h, a)
	}
	return decideBlock(h, r.GetBlock())
}

// decideAfterOthers decides the first message of a key that another party may have used. It raises the history to
// the end of the epoch in which that party was proven to be stopped. That epoch is counted back from the later of two
// clocks, the request's and the leader's. If they differ by more than an epoch, one is wrong and nothing is stored.
func (w *entryTxn) decideAfterOthers(
	h *fsmpb.SigningHistory, r *fsmpb.SigningRequest, c *fsmpb.DecideSignatures,
) (*fsmpb.SigningHistory, *Refusal) {
	slot := max(r.GetAttestationSlot(), r.GetBlock().GetSlot())
	present := c.GetPresentSlot()
	length := c.GetSlotsPerEpoch()
	if max(slot, present)-min(slot, present) > length {
		return nil, refuseSigningClocksDiffer(slot, present)
	}
	last := max(slot, present) + unknownMarginSlots
	if c.GetSlotMs() > 0 {
		last -= min(last, w.sinceOthersStopped(w.key(h.GetPubkey()))/c.GetSlotMs())
	}
	// An imported history can show that the key signed after its confirmation.
	raised := endUnknownHistory(h, max(last/length, h.GetAttestation().GetTarget(), h.GetBlock().GetSlot()/length), length)
	next, refusal := decideMessage(raised, r)
	return cmp.Or(next, raised), explainWatermark(raised, r, refusal)
}

// sinceOthersStopped returns for how many milliseconds only the remote signer can have used the key, 0 if that is
// unknown. It is the shorter of two measurements, because wall clocks can be wrong, and cluster time advances in steps.
func (w *entryTxn) sinceOthersStopped(k *fsmpb.Key) uint64 {
	restore := w.meta.GetRestore()
	second := max(k.GetProvenSecond(), restore.GetConfirmedSecond())
	byWall := w.cmd.GetWallMs() - max(k.GetProvenWallMs(), restore.GetConfirmedWallMs())
	if second == 0 || second > w.second() || byWall < 0 {
		return 0
	}
	return min(uint64(w.second()-second)*1000, uint64(byWall))
}

// explainWatermark gives its own reason to a refusal by a mark without a signing root. Such a mark was raised or
// imported: no conflicting message is known to exist.
func explainWatermark(h *fsmpb.SigningHistory, r *fsmpb.SigningRequest, refusal *Refusal) *Refusal {
	asked := r.GetAttestation()
	last := h.GetAttestation()
	switch {
	case refusal == nil:
	case asked == nil && len(h.GetBlock().GetSigningRoot()) == 0:
		return refuseBlockBelowWatermark(h.GetPubkey(), r.GetBlock().GetSlot(), h.GetBlock().GetSlot())
	case asked != nil && len(last.GetSigningRoot()) == 0 && asked.GetSource() <= asked.GetTarget():
		return refuseAttestationBelowWatermark(
			h.GetPubkey(), asked.GetSource(), asked.GetTarget(), last.GetSource(), last.GetTarget())
	}
	return refusal
}

// decideUnknown is decideAfterOthers below feature level 5, which always refuses. An attestation ends
// that: it raises the history to the end of the epoch by the later of two clocks, that of the
// request and the leader's. If they differ by more than an epoch, one is wrong and nothing is
// stored.
func decideUnknown(h *fsmpb.SigningHistory, r *fsmpb.SigningRequest, present, slotsPerEpoch uint64) (*fsmpb.SigningHistory, *Refusal) {
	slot := r.GetAttestationSlot()
	switch {
	case r.GetAttestation() == nil:
		return nil, refuseSigningHistoryUnknown(h.GetPubkey())
	case max(slot, present)-min(slot, present) > slotsPerEpoch:
		return nil, refuseSigningClocksDiffer(slot, present)
	}
	epoch := (max(slot, present) + unknownMarginSlots) / slotsPerEpoch
	return endUnknownHistory(h, epoch, slotsPerEpoch), refuseSigningHistoryRaised(h.GetPubkey(), epoch)
}

// signingHistory returns the history of a key; it is unknown if there is none.
func (w *entryTxn) signingHistory(pubkey []byte) *fsmpb.SigningHistory {
	if h := first[*fsmpb.SigningHistory](w.txn, tableSigningHistory, pubkey); h != nil {
		return h
	}
	return &fsmpb.SigningHistory{Pubkey: pubkey, Unknown: true}
}

// recordSigningRefusal adds one audit record for each pod and reason, within the limit for refusals.
func (w *entryTxn) recordSigningRefusal(p *fsmpb.Pod, pubkey []byte, refusal *Refusal) {
	row := &fsmpb.SigningRefusal{PodUid: truncate(p.GetUid()), Code: string(refusal.Code)}
	if first[*fsmpb.SigningRefusal](w.txn, tableSigningRefusals, signingRefusalKey(row)) != nil {
		return
	}
	w.meta.NextSigningRefusal++
	row.Seq = w.meta.GetNextSigningRefusal()
	mustInsert(w.txn, tableSigningRefusals, row)
	if oldest := lowest[*fsmpb.SigningRefusal](w.txn, tableSigningRefusals, indexOrder); row.GetSeq()-oldest.GetSeq() >= maxSigningRefusals {
		mustDelete(w.txn, tableSigningRefusals, oldest)
	}
	if !w.mayRecordRefusal() {
		w.meta.AuditLeftOut++
		return
	}
	w.append(&fsmpb.Audit{
		Version: audit.Version, Term: w.term, Action: "key.sign", Object: hexName(pubkey),
		Caller:  &fsmpb.Caller{Name: podName(p), Role: "pod", Credential: truncate(p.GetUid())},
		Outcome: audit.Refused(string(refusal.Code)), Detail: truncate(refusal.Detail),
	})
}

func signingRefusalKey(r *fsmpb.SigningRefusal) []byte {
	return []byte(r.GetPodUid() + "\x00" + r.GetCode())
}

// importHistory adds what other validator clients signed. The cluster does not know whether a
// file has everything, so the histories are unknown afterwards. A key that signs now is refused:
// the command would interrupt it.
func (w *entryTxn) importHistory(c *fsmpb.ImportHistory) Result {
	for _, h := range c.GetHistories() {
		if refusal := w.checkImportedHistory(h); refusal != nil {
			return Result{Refusal: refusal}
		}
	}
	changed := 0
	for _, h := range c.GetHistories() {
		old := w.signingHistory(h.GetPubkey())
		next := mergeHistory(old, h)
		next.Unknown = true
		if proto.Equal(old, next) {
			continue
		}
		next.Pubkey = w.key(h.GetPubkey()).GetPubkey()
		mustInsert(w.txn, tableSigningHistory, next)
		changed++
	}
	if changed > 0 {
		w.record("key.history", "", plural(changed, "key"))
	}
	return Result{}
}

func (w *entryTxn) checkImportedHistory(h *fsmpb.SigningHistory) *Refusal {
	k := w.key(h.GetPubkey())
	a := h.GetAttestation()
	b := h.GetBlock()
	switch {
	case k == nil:
		return refuseKeyUnknown(hexName(h.GetPubkey()))
	case k.GetState() == fsmpb.KeyState_KEY_STATE_HELD && w.allocation(k.GetHolder()).GetRemote():
		return refuseKeyHeld(hexName(h.GetPubkey()), podName(k.GetHolder()))
	case k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED:
		return refuseKeyShared(hexName(h.GetPubkey()))
	case b.GetSlot() > maxSlot, a.GetTarget() > maxSlot, a.GetSource() > a.GetTarget(), !isRoot(b.GetSigningRoot()),
		!isRoot(a.GetSigningRoot()):
		return refuseImportedHistoryInvalid(hexName(h.GetPubkey()))
	}
	return nil
}

// isRoot reports whether a root is unknown or has the right length.
func isRoot(b []byte) bool { return len(b) == 0 || len(b) == rootLength }

// SigningHistory returns what the key signed last, nil if it was never with the remote signer.
func (v *View) SigningHistory(pubkey []byte) *fsmpb.SigningHistory {
	return first[*fsmpb.SigningHistory](v.txn, tableSigningHistory, pubkey)
}

// HistoryForOthers returns what the key can have signed until the present slot, for a signer outside
// the cluster. A retired key may sign elsewhere, unless the caller names the export that has just taken it.
func (v *View) HistoryForOthers(k *fsmpb.Key, exportID string, present, slotsPerEpoch uint64) *fsmpb.SigningHistory {
	h := v.SigningHistory(k.GetPubkey())
	if h == nil {
		h = &fsmpb.SigningHistory{Pubkey: k.GetPubkey(), Unknown: !neverSigned(v.Meta(), k)}
	}
	if !h.GetUnknown() && (k.GetRetiredReason() == "" || k.GetRetiredReason() == RetiredExported && k.GetRetiredDetail() == exportID) {
		return h
	}
	return endUnknownHistory(h, (present+unknownMarginSlots)/slotsPerEpoch, slotsPerEpoch)
}

// RefuseSigner says why the pod cannot use the key through the remote signer, nil if it can. The
// answer can be outdated on any node; for blocks and attestations only a DecideSignatures counts.
func (v *View) RefuseSigner(p *fsmpb.Pod, pubkey []byte) *Refusal {
	return refuseSigner(v.txn, v.Allocation(p.GetNamespace(), p.GetName()), p, v.Key(pubkey), pubkey)
}

// ForeseeSignature returns the decision about a block or attestation if no later state can change
// it: a repeat is allowed, and a slashable message stays refused because histories only grow.
// Otherwise final is false, and the leader has to propose a DecideSignatures. So it is for the
// first refusal of a pod and reason, which has to be recorded.
func (v *View) ForeseeSignature(p *fsmpb.Pod, pubkey []byte, r *fsmpb.SigningRequest) (refusal *Refusal, final bool) {
	h := v.SigningHistory(pubkey)
	if holds := v.RefuseSigner(p, pubkey) == nil; h == nil || !holds || pauseOf(v.txn, p, pubkey) != nil {
		return nil, false
	}
	next, refusal := decideMessage(h, r)
	if refusal == nil {
		return nil, next == nil
	}
	if h.GetUnknown() || refusal.Code != Slashable {
		return refusal, false
	}
	if v.Meta().GetFeatureLevel() >= PoolLevel {
		refusal = explainRace(v.txn, h, r, explainWatermark(h, r, refusal))
	}
	recorded := signingRefusalKey(&fsmpb.SigningRefusal{PodUid: truncate(p.GetUid()), Code: string(refusal.Code)})
	return refusal, refusal.Code == LostRace || first[*fsmpb.SigningRefusal](v.txn, tableSigningRefusals, recorded) != nil
}

// RemotePods returns the pods with this UID that have an allocation with the remote signer, or are in a shared pool.
func (v *View) RemotePods(uid string) (pods []*fsmpb.Pod) {
	for a := range rows[*fsmpb.Allocation](v.txn, tableAllocations, indexUID, []byte(uid+"\x00")...) {
		pods = append(pods, a.GetPod())
	}
	for m := range rows[*fsmpb.PoolPod](v.txn, tablePoolPods, indexID, []byte(uid+"\x00")...) {
		pods = addPod(pods, m.GetPod())
	}
	return pods
}

// RefuseSlot refuses a message for an epoch beyond the next one, which is never proposed: the key
// could sign nothing until then.
func RefuseSlot(slot, present uint64) *Refusal {
	return refuseSigningClocksDiffer(slot, present)
}
