package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// keyRequest is a pod's request for keystores, or for keys that stay with the remote signer.
type keyRequest struct {
	*fsmpb.Allocate
	remote, shrink bool
	pool           uint32
}

// allocateToSigner is [entryTxn.allocate] for keys that the pod uses through the remote signer.
func (w *entryTxn) allocateToSigner(c *fsmpb.AllocateToSigner) Result {
	return w.allocateKeys(keyRequest{
		Allocate: &fsmpb.Allocate{Pod: c.GetPod(), Keys: c.GetKeys(), PoolOnly: c.GetPoolOnly(), Pool: c.GetPool()},
		remote:   true, shrink: c.GetShrink() && w.atLevel(PoolLevel),
	})
}

// checkCustody refuses a pod that changes between keystores and the remote signer: it could go
// on signing with its keystores while the cluster signs for it.
func (w *entryTxn) checkCustody(c keyRequest) *Refusal {
	if a := w.allocation(c.GetPod()); a.GetPod().GetUid() == c.GetPod().GetUid() && a.GetRemote() != c.remote {
		return refuseCustodyDiffers(podName(c.GetPod()), a.GetRemote())
	}
	if r := w.request(c.GetPod()); r.GetPod().GetUid() == c.GetPod().GetUid() && r.GetRemote() != c.remote {
		return refuseCustodyDiffers(podName(c.GetPod()), r.GetRemote())
	}
	if !c.remote && first[*fsmpb.RemotePod](w.txn, tableRemotePods, uidKey(c.GetPod())) != nil {
		return refuseCustodyWasRemote(podName(c.GetPod()), c.GetPod().GetUid())
	}
	if c.remote && w.atLevel(PoolLevel) {
		sameNamespace := func(p *fsmpb.Pod) bool { return p.GetNamespace() == c.GetPod().GetNamespace() }
		return w.view().RefuseSharedUID(c.GetPod(), sameNamespace)
	}
	return nil
}

// RefuseSharedUID refuses a pod that is new to the remote signer, if one of the selected other pods has its UID
// there: callers that name only the UID could not tell them apart.
func (v *View) RefuseSharedUID(p *fsmpb.Pod, selected func(*fsmpb.Pod) bool) (refusal *Refusal) {
	pods := v.RemotePods(p.GetUid())
	for r := range rows[*fsmpb.Request](v.txn, tableRequests, indexUID, []byte(p.GetUid()+"\x00")...) {
		pods = append(pods, r.GetPod())
	}
	for _, other := range pods {
		switch {
		case podName(other) == podName(p):
			return nil
		case refusal == nil && selected(other):
			refusal = refuseUIDTaken(p.GetUid(), podName(other))
		}
	}
	return refusal
}

// maxRemotePods is how many pods are remembered to have used the remote signer.
const maxRemotePods = 100_000

// rememberRemote lets the custody of a pod outlast its allocation.
func (w *entryTxn) rememberRemote(a *fsmpb.Allocation) {
	if !a.GetRemote() || !w.atLevel(PoolLevel) || first[*fsmpb.RemotePod](w.txn, tableRemotePods, uidKey(a.GetPod())) != nil {
		return
	}
	w.meta.NextRemotePod++
	mustInsert(w.txn, tableRemotePods, &fsmpb.RemotePod{Seq: w.meta.GetNextRemotePod(), Pod: a.GetPod()})
	if oldest := lowest[*fsmpb.RemotePod](w.txn, tableRemotePods, indexOrder); w.meta.GetNextRemotePod()-oldest.GetSeq() >= maxRemotePods {
		mustDelete(w.txn, tableRemotePods, oldest)
	}
}

func uidKey(p *fsmpb.Pod) []byte {
	return []byte(p.GetUid() + "\x00" + p.GetNamespace() + "\x00" + p.GetName())
}

// beginCustody notes before a key gets a holder whether another party may have signed with it,
// or may do so from now on. k is the key as it was before.
func (w *entryTxn) beginCustody(k *fsmpb.Key, remote bool) {
	h := first[*fsmpb.SigningHistory](w.txn, tableSigningHistory, k.GetPubkey())
	switch {
	case h == nil && remote:
		h = &fsmpb.SigningHistory{Pubkey: k.GetPubkey(), Unknown: !neverSigned(w.meta, k)}
	case h != nil && !remote && !h.GetUnknown():
		h = copyHistory(h)
		h.Unknown = true
	default:
		return
	}
	mustInsert(w.txn, tableSigningHistory, h)
}

// neverSigned reports whether a key without a history cannot have signed anything yet: it had no
// holder, and was created here after the last restore.
func neverSigned(m *fsmpb.Meta, k *fsmpb.Key) bool {
	return k.GetFence() == 0 && !IsImportedOrAdopted(k) && !k.GetRestored() && k.GetIndex() >= m.GetRestore().GetNextIndex()
}

// remoteProof is the proof that ends the quarantine of keys with the remote signer at once:
// decisions after this entry refuse the pod, which never had their secrets.
func remoteProof() *fsmpb.Proof {
	return &fsmpb.Proof{Kind: fsmpb.Proof_KIND_REMOTE_SIGNER, By: "remote signer"}
}

// resumeRemote gives keys of the remote signer back to their holders once a restore is
// confirmed. Their histories are unknown, and other pods get them only after the wait.
func (w *entryTxn) resumeRemote(waitMS uint64) {
	for _, a := range gather(lowerBound[*fsmpb.Allocation](w.txn, tableAllocations, nil)) {
		if !a.GetRemote() || a.GetProof() != nil {
			continue
		}
		for _, pubkey := range w.resumeHolding(a).GetKeys() {
			if k := copyKey(w.key(pubkey)); w.atLevel(PoolLevel) {
				k.FreeAtMs = w.meta.GetClusterTimeMs() + waitMS
				k.ProvenWallMs = max(k.GetProvenWallMs(), w.cmd.GetWallMs())
				w.putKey(k)
			}
		}
	}
}

// rewindHistories marks all histories of a restored state as unknown, and keeps what is higher
// in the discarded one.
func (w *entryTxn) rewindHistories(old *entryTxn) {
	for _, h := range gather(lowerBound[*fsmpb.SigningHistory](w.txn, tableSigningHistory, nil)) {
		h = copyHistory(h)
		h.Unknown = true
		mustInsert(w.txn, tableSigningHistory, h)
	}
	for h := range lowerBound[*fsmpb.SigningHistory](old.txn, tableSigningHistory, nil) {
		h = mergeHistory(w.signingHistory(h.GetPubkey()), h)
		h.Unknown = true
		mustInsert(w.txn, tableSigningHistory, h)
	}
}
