package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A restore never frees a key that the running cluster had blocked, and names every secret that it
// discards.
//
// A block, in this file, is a retirement or a quarantine that says that a key may be in use outside
// the cluster. It is stored in the key's row, which a restore rolls back. Pauses survive any
// restore, even for keys that the state lacks. So a pause stands in for each block that the
// restored row lacks.

// blockReasons has the reason of the pause that stands in for each kind of block.
var blockReasons = map[fsmpb.Pause_Block]string{
	fsmpb.Pause_BLOCK_EXPORTED:     "was exported before the restore",
	fsmpb.Pause_BLOCK_RETIRED:      "was retired before the restore",
	fsmpb.Pause_BLOCK_ADOPTED:      "was adopted, and still in quarantine before the restore",
	fsmpb.Pause_BLOCK_USED_OUTSIDE: "was used outside the cluster, and still in quarantine before the restore",
}

// blockOf returns the block of a key. The key may be nil. An exit or a slashing does not count as a
// block, because the chain reports it again.
func (w restoreTxn) blockOf(k *fsmpb.Key) fsmpb.Pause_Block {
	knownOutside := k.GetReturned() || k.GetProof().GetRanElsewhere() || IsContradicted(k)
	switch reason := k.GetRetiredReason(); {
	case reason == RetiredExported:
		return fsmpb.Pause_BLOCK_EXPORTED
	case reason == RetiredOperator || reason == RetiredForeign:
		return fsmpb.Pause_BLOCK_RETIRED
	case !IsQuarantinedSinceImport(k) || w.keys().gate().isWaitFinished(k):
		return fsmpb.Pause_BLOCK_UNSPECIFIED
	case k.GetAdopted() != nil && !knownOutside:
		return fsmpb.Pause_BLOCK_ADOPTED
	}
	return fsmpb.Pause_BLOCK_USED_OUTSIDE
}

// carryBlocks blocks every key that the discarded state had blocked. An exported key is retired,
// unless the backup lacks it or has imported it again. Any other key is paused, so that an operator
// can still undo a mistaken retirement.
func (w restoreTxn) carryBlocks(backup *View, old *entryTxn) {
	retired := newRetirement()
	for was := range old.view().Keys(nil) {
		block := old.restores().blockOf(was)
		if block == fsmpb.Pause_BLOCK_UNSPECIFIED {
			continue
		}
		k := w.key(was.GetPubkey())
		saved := backup.Key(was.GetPubkey())
		returnedLater := saved.GetReturned() && saved.GetFence() > was.GetFence()
		switch {
		case isExported(was) && k != nil && !returnedLater:
			w.carryExport(retired, k, was)
		case w.needsPause(block, was, saved, old):
			w.mergePause(w.pauseForBlock(block, was))
		}
	}
	w.keys().detachRetiredKeys(retired)
}

// needsPause reports whether the restored state lacks the block of a key. The argument was is the
// key's row in the discarded state, and saved is its row in the backup.
func (w restoreTxn) needsPause(block fsmpb.Pause_Block, was, saved *fsmpb.Key, old *entryTxn) bool {
	own := w.blockOf(w.key(was.GetPubkey()))
	blockedAlike := own == block || own == fsmpb.Pause_BLOCK_EXPORTED || own == fsmpb.Pause_BLOCK_RETIRED
	// If both states have the same operator confirmation, the key only has to finish its wait. The
	// wait that follows the restore (the barrier) lasts longer than that.
	sameConfirmation := saved.GetProof() != nil && saved.GetFence() == was.GetFence()
	onlyWaits := was.GetProof() != nil && !WaitsForChain(was) && sameConfirmation
	// A new cluster that got the seed adopts all keys of the backup, without knowing anything about
	// them.
	otherCluster := old.meta.GetClusterId() != w.meta.GetClusterId()
	adoptedByOtherCluster := block == fsmpb.Pause_BLOCK_ADOPTED && saved != nil && otherCluster
	return !blockedAlike && !onlyWaits && !adoptedByOtherCluster
}

func (w restoreTxn) pauseForBlock(block fsmpb.Pause_Block, was *fsmpb.Key) *fsmpb.Pause {
	p := &fsmpb.Pause{
		Target: KeyTarget(was.GetPubkey()), Cause: fsmpb.Pause_CAUSE_RUNS_ELSEWHERE, WallMs: w.cmd.GetWallMs(),
		Reason: blockReasons[block], Block: block,
	}
	if isExported(was) {
		p.ExportId = was.GetRetiredDetail()
	}
	if isExported(was) && w.follows(pausesDateExports) {
		p.ExportFence = was.GetFence()
	}
	return p
}

// carryExport retires a key as exported, even if the backup has it retired for another reason. The
// key keeps the fencing token that it had at its export. A further restore uses that token to tell
// whether its backup has a later import of the key.
func (w restoreTxn) carryExport(retired *retirement, k, was *fsmpb.Key) {
	w.keys().retire(retired, k, RetiredExported, was.GetRetiredDetail())
	k = copyKey(w.key(k.GetPubkey()))
	k.RetiredReason = RetiredExported
	k.RetiredDetail = was.GetRetiredDetail()
	k.Fence = was.GetFence()
	w.putKey(k)
}

// keepPauses adds the pauses of the discarded state to those of the backup.
func (w restoreTxn) keepPauses(old *entryTxn) {
	for p := range old.view().Pauses() {
		w.mergePause(p)
	}
	w.signing().markPausedKeys()
}

// mergePause adds a pause. If the target already has a pause, the stricter of the two stays. The
// remaining pause then stands for more than its own block, so only an operator can end it.
func (w restoreTxn) mergePause(p *fsmpb.Pause) {
	present := cmp.Or(w.view().Pause(p.GetTarget()), p)
	kept := p
	if present.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE && strictness(present) >= strictness(p) {
		kept = present
	}
	alike := present.GetBlock() == p.GetBlock() && present.GetExportId() == p.GetExportId() && !p.GetOutlastsBlock()
	if !alike {
		kept = outlastingBlock(kept)
	}
	if !alike && w.follows(mergedPausesKeepReasons) {
		kept.Reason = joinReasons(kept.GetReason(), p.GetReason())
	}
	mustInsert(w.txn, tablePauses, kept)
}

// joinReasons appends the parts of other that reason lacks. It skips the parts about pods, because
// [restoreTxn.carryKeystores] adds those together with the pods.
func joinReasons(reason, other string) string {
	const also = "; also: "
	parts := strings.Split(reason, also)
	for part := range strings.SplitSeq(other, also) {
		if !slices.Contains(parts, part) && !strings.HasPrefix(part, hadKeystore) {
			parts = append(parts, part)
		}
	}
	return truncate(strings.Join(parts, also))
}

func strictness(p *fsmpb.Pause) int {
	ascending := []fsmpb.Pause_Block{
		fsmpb.Pause_BLOCK_ADOPTED, fsmpb.Pause_BLOCK_USED_OUTSIDE, fsmpb.Pause_BLOCK_RETIRED,
		fsmpb.Pause_BLOCK_EXPORTED,
	}
	return slices.Index(ascending, p.GetBlock())
}

func hasBlock(p *fsmpb.Pause) bool { return p.GetBlock() != fsmpb.Pause_BLOCK_UNSPECIFIED }

func outlastingBlock(p *fsmpb.Pause) *fsmpb.Pause {
	p = proto.CloneOf(p)
	p.OutlastsBlock = true
	return p
}

// endCarriedPause ends the pause that stands in for a block, if the key has one. The caller has
// just blocked the key's own row.
func (w restoreTxn) endCarriedPause(pubkey []byte) {
	if p := w.view().Pause(KeyTarget(pubkey)); hasBlock(p) && !p.GetOutlastsBlock() && !endsWithItsPods(p) {
		mustDelete(w.txn, tablePauses, p)
		w.signing().markPausedKey(p.GetTarget())
	}
}

// blockAdopted gives a key that was just adopted the block that it had before a restore. That
// applies to an export and to an earlier adoption. Other blocks stay pauses, because the operator's
// confirmation for adopted keys covers only the cluster's own pods.
func (w restoreTxn) blockAdopted(k *fsmpb.Key) {
	switch p := w.view().Pause(KeyTarget(k.GetPubkey())); p.GetBlock() {
	case fsmpb.Pause_BLOCK_EXPORTED:
		// As in carryExport, a further restore must see which of export and return is the later. A
		// pause with several reasons may stand for a later export too.
		if p.GetExportFence() != 0 && !p.GetOutlastsBlock() {
			k = copyKey(k)
			k.Fence = p.GetExportFence()
		}
		w.keys().retire(newRetirement(), k, RetiredExported, p.GetExportId())
		w.endCarriedPause(k.GetPubkey())
	case fsmpb.Pause_BLOCK_ADOPTED:
		w.endCarriedPause(k.GetPubkey())
	default:
	}
}

// keepRemotePods keeps refusing keystores to the pods that used the remote signer after the backup.
func (w restoreTxn) keepRemotePods(old *entryTxn) {
	for r := range rows(old.txn, tableRemotePods, indexOrder) {
		if a := w.allocation(r.GetPod()); a.GetRemote() || a.GetPod().GetUid() != r.GetPod().GetUid() {
			w.signing().rememberRemote(&fsmpb.Allocation{Pod: r.GetPod(), Remote: true})
		}
	}
}

// DiscardedImports iterates over the keys whose import would be undone if the backup replaced this
// state. The backup lacks their secrets, or still has them retired.
func (v *View) DiscardedImports(backup *View) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for k := range v.Keys(nil) {
			if !k.GetImported() && !k.GetReturned() {
				continue
			}
			saved := backup.Key(k.GetPubkey())
			lost := saved == nil || IsErased(saved) || isGenerated(saved) || isUnpaid(backup.Deposit(k.GetPubkey()))
			retiredAgain := k.GetReturned() && k.GetRetiredReason() == "" && saved.GetRetiredReason() != ""
			discarded := (hasCiphertext(k) && lost) || retiredAgain
			if discarded && !yield(k.GetPubkey()) {
				return
			}
		}
	}
}

// maxDiscardedImports is how many keys of [View.DiscardedImports] the record of a restore lists.
// The answer to the restore lists all of them.
const maxDiscardedImports = 1000

// noteDiscardedImports notes the keys of [View.DiscardedImports], and lists the first of them in
// the record of the restore. It adds the keys that an earlier restore discarded and that are still
// missing.
func (w restoreTxn) noteDiscardedImports(backup *View, old *entryTxn) {
	discarded := collectRows(old.view().DiscardedImports(backup))
	for _, pubkey := range old.restores().notedImports() {
		missingInBoth := w.key(pubkey) == nil && !old.key(pubkey).GetImported()
		retiredInBoth := w.key(pubkey).GetRetiredReason() != "" && old.view().AwaitsImport(pubkey)
		if missingInBoth || retiredInBoth {
			discarded = append(discarded, pubkey)
		}
	}
	w.mutableRestore().FirstDiscardedImports = slices.Clone(discarded[:min(len(discarded), maxDiscardedImports)])
	if !w.follows(restoresNoteAllSecrets) {
		return
	}
	for _, row := range collectRows(rowsFrom(w.txn, tableUndoneImports, nil)) {
		mustDelete(w.txn, tableUndoneImports, row)
	}
	for _, pubkey := range discarded {
		mustInsert(w.txn, tableUndoneImports, &fsmpb.UndoneImport{Pubkey: pubkey})
	}
}

// notedImports returns the keys whose import the last restore has undone. After a restore before
// [restoresNoteAllSecrets], only the first of them are known.
func (w restoreTxn) notedImports() (pubkeys [][]byte) {
	for row := range rowsFrom(w.txn, tableUndoneImports, nil) {
		pubkeys = append(pubkeys, row.GetPubkey())
	}
	if len(pubkeys) == 0 {
		return w.meta.GetRestore().GetFirstDiscardedImports()
	}
	return pubkeys
}

// AwaitsImport reports whether a key whose import the last restore discarded is still out of use
// because of that. The result is false if the key had left the cluster again before the restore, or
// has been imported since.
func (v *View) AwaitsImport(pubkey []byte) bool {
	r := v.Meta().GetRestore()
	if k := v.Key(pubkey); k != nil {
		return k.GetRetiredReason() != "" && (r.GetOpen() || k.GetFence() <= r.GetConfirmedFence())
	}
	block := v.Pause(KeyTarget(pubkey)).GetBlock()
	return block != fsmpb.Pause_BLOCK_EXPORTED && block != fsmpb.Pause_BLOCK_RETIRED
}
