package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// keyRequest is a pod's request for keystores, or for keys that stay with the remote signer.
type keyRequest struct {
	*fsmpb.Allocate
	remote, shrink bool
	pool           uint32
}

// allocateToSigner assigns keys that the pod will use through the remote signer, or stores a
// request for the missing ones. The result is [Allocated].
func (w signingTxn) allocateToSigner(c *fsmpb.AllocateToSigner) Result {
	return w.keys().allocateKeys(keyRequest{
		Allocate: asAllocate(c), remote: true, shrink: c.GetShrink() && w.follows(remotePodsShrink),
	})
}

func asAllocate(c *fsmpb.AllocateToSigner) *fsmpb.Allocate {
	return &fsmpb.Allocate{
		Pod: c.GetPod(), Keys: c.GetKeys(), PoolOnly: c.GetPoolOnly(), Pool: c.GetPool(),
		CannotPay: c.GetCannotPay(), AcceptsFewer: c.GetAcceptsFewer(),
	}
}

// checkCustody refuses a pod that switches between keystores and the remote signer. Such a pod
// could keep signing with its keystores while the cluster signs for it too.
func (w signingTxn) checkCustody(c keyRequest) *Refusal {
	if a := w.allocation(c.GetPod()); a.GetPod().GetUid() == c.GetPod().GetUid() && a.GetRemote() != c.remote {
		return refuseCustodyDiffers(c.GetPod().FullName(), a.GetRemote())
	}
	if r := w.request(c.GetPod()); r.GetPod().GetUid() == c.GetPod().GetUid() && r.GetRemote() != c.remote {
		return refuseCustodyDiffers(c.GetPod().FullName(), r.GetRemote())
	}
	if !c.remote && rowByID(w.txn, tableRemotePods, uidKey(c.GetPod())) != nil {
		return refuseCustodyWasRemote(c.GetPod().FullName(), c.GetPod().GetUid())
	}
	if c.remote && w.follows(remoteUIDsAreUnique) {
		sameNamespace := func(p *fsmpb.Pod) bool { return p.GetNamespace() == c.GetPod().GetNamespace() }
		return w.view().RefuseSharedUID(c.GetPod(), sameNamespace)
	}
	return nil
}

// RefuseSharedUID refuses the pod p if a pod with another name uses the remote signer under the
// same UID. Some callers identify a pod only by its UID, and could not tell the two apart. The
// other pod counts as a conflict only if the function selected returns true for it. If p already
// uses the signer, it is never refused.
func (v *View) RefuseSharedUID(p *fsmpb.Pod, selected func(*fsmpb.Pod) bool) (refusal *Refusal) {
	pods := v.RemotePods(p.GetUid())
	for r := range rows(v.txn, tableRequests, indexUID, []byte(p.GetUid()+"\x00")...) {
		pods = append(pods, r.GetPod())
	}
	for _, other := range pods {
		switch {
		case other.FullName() == p.FullName():
			return nil
		case refusal == nil && selected(other):
			refusal = refuseUIDTaken(p.GetUid(), other.FullName())
		}
	}
	return refusal
}

// maxRemotePods is the number of past users of the remote signer that the state remembers.
const maxRemotePods = 100_000

// rememberRemote records that a pod has used the remote signer, so that it gets no keystores even
// after its allocation has ended.
func (w signingTxn) rememberRemote(a *fsmpb.Allocation) {
	if !a.GetRemote() || !w.follows(remotePodsAreRemembered) {
		return
	}
	if rowByID(w.txn, tableRemotePods, uidKey(a.GetPod())) != nil {
		return
	}
	w.meta.NextRemotePod++
	mustInsert(w.txn, tableRemotePods, &fsmpb.RemotePod{Seq: w.meta.GetNextRemotePod(), Pod: a.GetPod()})
	oldest := lowestRow(w.txn, tableRemotePods, indexOrder)
	if w.meta.GetNextRemotePod()-oldest.GetSeq() >= maxRemotePods {
		mustDelete(w.txn, tableRemotePods, oldest)
	}
}

// wasRemote reports whether a pod with this namespace and name is remembered as a user of the
// remote signer.
func (w signingTxn) wasRemote(name string) bool {
	for r := range rowsFrom(w.txn, tableRemotePods, nil) {
		if r.GetPod().FullName() == name {
			return true
		}
	}
	return false
}

func uidKey(p *fsmpb.Pod) []byte {
	return []byte(p.GetUid() + "\x00" + p.GetNamespace() + "\x00" + p.GetName())
}

// beginCustody prepares the signing history (slashing protection) of a key that is about to be
// assigned or shared. The argument k is the key before the assignment. A history's Unknown flag
// means that signatures may be missing from it.
//
// For the remote signer, beginCustody creates the history if there is none, and sets Unknown if the
// key may have signed before. If the pod gets a keystore, it sets Unknown on any existing history,
// because the cluster will not see what the pod signs.
func (w signingTxn) beginCustody(k *fsmpb.Key, remote bool) {
	h := rowByID(w.txn, tableSigningHistory, k.GetPubkey())
	switch {
	case h == nil && remote:
		h = &fsmpb.SigningHistory{Pubkey: k.GetPubkey(), Unknown: !neverSigned(w.meta, k)}
	case h != nil && !remote && (!h.GetUnknown() || h.GetSourceBound() != nil):
		h = copyHistory(h)
		h.Unknown = true
	default:
		return
	}
	mustInsert(w.txn, tableSigningHistory, h)
}

// neverSigned reports whether a key is certain never to have signed. It applies to keys without a
// signing history. The cluster must have derived and paid for the key after the last restore, and
// the key must never have had a holder.
func neverSigned(m *fsmpb.Meta, k *fsmpb.Key) bool {
	derivedSinceRestore := !k.GetRestored() && k.GetIndex() >= m.GetRestore().GetNextIndex()
	return k.GetFence() == 0 && !IsImportedOrAdopted(k) && derivedSinceRestore
}

// remoteProof returns the proof of termination for a pod of the remote signer. The pod never had
// the secret keys, and the signer refuses all its requests after this log entry. The keys therefore
// need no waiting period.
func remoteProof() *fsmpb.Proof {
	return &fsmpb.Proof{Kind: fsmpb.Proof_KIND_REMOTE_SIGNER, By: "remote signer"}
}

// resumeRemote gives the pods that use the remote signer their keys back when an operator confirms
// a restore. The backup may lack recent signatures, but the restore has flagged every signing
// history as incomplete (Unknown). So the signer refuses anything that could conflict with those
// signatures. It returns the keys.
func (w signingTxn) resumeRemote() (pubkeys [][]byte) {
	for _, a := range collectRows(rowsFrom(w.txn, tableAllocations, nil)) {
		if a.GetRemote() && a.GetProof() == nil {
			pubkeys = append(pubkeys, w.keys().resumeHolding(a).GetKeys()...)
		}
	}
	return pubkeys
}

// rewindHistories preserves slashing protection across a restore. It merges the signing histories
// of old, the state that is being replaced, into those from the backup. Signatures may still be
// missing, so it sets Unknown on every history.
func (w signingTxn) rewindHistories(old *entryTxn) {
	for _, h := range collectRows(rowsFrom(w.txn, tableSigningHistory, nil)) {
		h = copyHistory(h)
		h.Unknown = true
		h.OutsideBound = nil
		mustInsert(w.txn, tableSigningHistory, h)
	}
	for h := range rowsFrom(old.txn, tableSigningHistory, nil) {
		h = mergeHistory(w.signingHistory(h.GetPubkey()), h)
		h.Unknown = true
		mustInsert(w.txn, tableSigningHistory, h)
	}
}
