package fsm

import (
	"bytes"
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// keepPQKeys adds the post-quantum keys and the used leaves of the discarded state, so that no leaf
// signs again and no key serves a second validator. That holds even for the backup of another
// cluster. An imported seed is lost if the backup lacks it, because its keyring is gone.
func (w restoreTxn) keepPQKeys(old *entryTxn) {
	sameSeed := w.seal().secret(SecretSeed).GetFingerprint() == old.seal().secret(SecretSeed).GetFingerprint()
	for was := range old.view().PQKeys() {
		k := proto.CloneOf(was)
		k.Sealed = nil
		if g := k.GetGrant(); g != nil {
			g.ClusterTimeMs += clusterTimeOf(w.meta) - clusterTimeOf(old.meta)
		}
		if !sameSeed {
			k.Account = nil
		}
		if saved := w.view().PQKey(was.GetParameter()); saved != nil {
			k = mergePQKeys(saved, k)
		}
		present := w.view().PQKeyOf(k.GetPubkey())
		switch {
		case present == nil || bytes.Equal(present.GetParameter(), k.GetParameter()):
			k.Replaced = present == nil && k.GetReplaced()
		case was.GetRequested() && !was.GetReplaced() && !present.GetRequested():
			w.pq().makePresent(k)
			continue
		default:
			k.Replaced = true
		}
		w.pq().putPQKey(k)
	}
}

// mergePQKeys joins the rows that two states have of one key.
func mergePQKeys(saved, discarded *fsmpb.PQKey) *fsmpb.PQKey {
	k := proto.CloneOf(saved)
	k.UsedLeaves = mergeLeaves(saved.GetUsedLeaves(), discarded.GetUsedLeaves())
	k.LeafBase = max(saved.GetLeafBase(), discarded.GetLeafBase())
	k.Holder = discarded.GetHolder()
	if discarded.GetGrant().GetFirstLeaf() >= saved.GetGrant().GetFirstLeaf() {
		k.Grant = discarded.GetGrant()
	}
	k.Requested = saved.GetRequested() || discarded.GetRequested()
	k.ExportId = cmp.Or(saved.GetExportId(), discarded.GetExportId())
	k.Left = saved.GetLeft() || discarded.GetLeft()
	k.StayedAway = saved.GetStayedAway() || discarded.GetStayedAway()
	if saved.GetTrees() == nil && bytes.Equal(saved.GetPubkey(), discarded.GetPubkey()) {
		k.Trees = discarded.GetTrees()
		k.ProofLeaf = discarded.GetProofLeaf()
	}
	return k
}

// keepPQRequests keeps the requests that have left the cluster since the backup, so that no other
// replaces them unasked. It makes the leader read the chain again, and until then the funding
// account sends no request.
func (w restoreTxn) keepPQRequests(old *entryTxn, sameCluster bool) {
	if chain := w.view().PQChain(); chain != nil {
		mustDelete(w.txn, tablePQChain, chain)
	}
	if !sameCluster {
		return
	}
	for was := range old.view().PQValidators() {
		row := proto.CloneOf(was)
		if saved := w.view().PQValidator(was.GetPubkey()).GetIssued(); saved.GetWallMs() > was.GetIssued().GetWallMs() {
			row.Issued = saved
		}
		mustInsert(w.txn, tablePQValidators, row)
	}
}

// keepIzar keeps the fork if either state has it. An empty pod of the backup may have got keystores
// since, so only those of the discarded state stay.
func (w restoreTxn) keepIzar(old *entryTxn) {
	w.meta.Izar = cmp.Or(old.meta.GetIzar(), w.meta.GetIzar())
	for _, e := range collectRows(rowsFrom(w.txn, tableEmptyPods, nil)) {
		mustDelete(w.txn, tableEmptyPods, e)
	}
	for e := range rowsFrom(old.txn, tableEmptyPods, nil) {
		mustInsert(w.txn, tableEmptyPods, e)
	}
}
