package fsm

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// These codes say what is missing before a restore can be confirmed.
const (
	// MissingSeedSearch means that the search for deposits of the seed's keys has not finished.
	MissingSeedSearch = "seed-search"
	// MissingAccount means that the next nonce of a funding account is unknown.
	MissingAccount = "account"
)

// Missing is something that is needed before a restore can be confirmed.
type Missing struct {
	Code string
	// NextIndex is the seed index at which the search continues. It is set for [MissingSeedSearch].
	NextIndex uint64
	// Account is the account whose next nonce is unknown. It is set for [MissingAccount].
	Account *fsmpb.Account
}

// recordText describes m for an audit record, while the cluster's feature level is below [RefusalCodeLevel]. The text must
// never change, because it enters a hash that must be the same on all members.
func (m Missing) recordText() string {
	switch {
	case m.Code == MissingAccount:
		return fmt.Sprintf("the next nonce of account %s on chain %d is not known yet: all of its transactions have to be final",
			hexName(m.Account.GetAddress()), m.Account.GetChainId())
	case m.NextIndex > 0:
		return fmt.Sprintf("deposits of the seed's keys have to be looked for on the chain again: it has come to index %d", m.NextIndex)
	}
	return "deposits of the seed's keys have to be looked for on the chain again"
}

func isRestoreOpen(m *fsmpb.Meta) bool { return m.GetRestore().GetOpen() }

// changeRestore returns the record of the restore for the caller to change. It first replaces the record with a copy, because
// earlier views of the state share the original.
func (w *entryTxn) changeRestore() *fsmpb.Restore {
	w.meta.Restore = proto.CloneOf(w.meta.GetRestore())
	return w.meta.GetRestore()
}

// RestoreOpen reports whether a restore is unconfirmed. During that time no key is assigned, no new deposit is signed, and
// nothing is applied to logical clouds.
func (v *View) RestoreOpen() bool { return isRestoreOpen(v.Meta()) }

// RestoreMissing lists what is needed before the restore can be confirmed.
func (v *View) RestoreMissing() []Missing { return missing(v.txn, v.Meta(), false) }

func missing(txn *memdb.Txn, meta *fsmpb.Meta, noDeposits bool) []Missing {
	var list []Missing
	if !isRestoreOpen(meta) {
		return nil
	}
	search := meta.GetSeedSearch()
	seed := first[*fsmpb.Secret](txn, tableSecrets, []byte(SecretSeed))
	if seed != nil && !search.GetDone() && (meta.GetRestore().GetDeposited() || !noDeposits) {
		list = append(list, Missing{Code: MissingSeedSearch, NextIndex: search.GetNextIndex()})
	}
	for a := range lowerBound[*fsmpb.Account](txn, tableAccounts, nil) {
		elsewhere := search.GetDone() && search.GetChainId() != a.GetChainId()
		if a.GetUnsettled() && !elsewhere {
			list = append(list, Missing{Code: MissingAccount, Account: a})
		}
	}
	return list
}

// confirmRestore records an operator's confirmation of a restore, which lets the cluster assign keys and sign again.
// Repeating the command is safe.
//
// Pods that use the remote signer get their keys back at once, and so do shared pools. Keys that a pod had as keystores stay
// in quarantine until that pod asks for them again or is proven to have stopped. The other keys that the restore quarantined
// become free after c.WaitMs of cluster time.
func (w *entryTxn) confirmRestore(c *fsmpb.ConfirmRestore) Result {
	r := w.meta.GetRestore()
	switch {
	case c.GetProof().GetKind() != fsmpb.Proof_KIND_OPERATOR:
		return Result{Refusal: refuseRestoreProofInvalid(c.GetProof().GetKind())}
	case r == nil || r.GetNumber() != c.GetNumber():
		return Result{Refusal: refuseRestoreOutdated(c.GetNumber(), r.GetNumber())}
	case !r.GetOpen():
		return Result{}
	}
	if list := missing(w.txn, w.meta, c.GetNoDeposits()); len(list) > 0 {
		codes := make([]string, len(list))
		details := make([]string, len(list))
		for i, m := range list {
			codes[i] = m.Code
			details[i] = m.recordText()
		}
		return Result{Refusal: refuseRestoreIncomplete(strings.Join(details, "; "), strings.Join(codes, ", "))}
	}
	r = proto.CloneOf(r)
	r.ConfirmedBy = truncate(w.cmd.GetCaller().GetName())
	r.Open = false
	r.ConfirmedWallMs = w.cmd.GetWallMs()
	r.ConfirmedSecond = w.clusterSecond()
	w.meta.Restore = r
	w.record("restore.confirm", w.meta.GetClusterId(),
		fmt.Sprintf("restore %d: %s by %s", r.GetNumber(), c.GetProof().GetDetail(), c.GetProof().GetBy()))
	if w.atLevel(SafeguardLevel) {
		w.restartWaits(min(c.GetWaitMs(), maxWaitMS))
		w.withholdRestoredKeystores(min(c.GetWaitMs(), maxWaitMS))
	}
	w.resumeRemote(min(c.GetWaitMs(), maxWaitMS))
	w.endRestored(c)
	return Result{}
}

// restartWaits restarts the quarantine of the pods that were released while the restore was unconfirmed. Their proof covers only
// the pod in the backup. Another pod may have received the keys later, and may have signed until the confirmation.
func (w *entryTxn) restartWaits(waitMS uint64) {
	for _, a := range gather(lowerBound[*fsmpb.Allocation](w.txn, tableAllocations, nil)) {
		if a.GetProof() == nil {
			continue
		}
		a = copyAllocation(a)
		a.Proof = proto.CloneOf(a.GetProof())
		a.Proof.WallMs = max(a.GetProof().GetWallMs(), w.cmd.GetWallMs())
		a.Proof.Second = w.clusterSecond()
		a.FreeAtMs = max(a.GetFreeAtMs(), w.meta.GetClusterTimeMs()+waitMS)
		mustInsert(w.txn, tableAllocations, a)
	}
}

// withholdRestoredKeystores makes the pods of the backup wait before they get their keystores again. Another pod may have signed
// with those keys until the confirmation, and only that pod's own slashing protection knows what it signed.
func (w *entryTxn) withholdRestoredKeystores(waitMS uint64) {
	for _, a := range gather(lowerBound[*fsmpb.Allocation](w.txn, tableAllocations, nil)) {
		if a.GetRemote() {
			continue
		}
		w.prolongWait(copyAllocation(a), w.meta.GetClusterTimeMs()+waitMS)
		for _, pubkey := range a.GetKeys() {
			k := copyKey(w.key(pubkey))
			k.ProvenWallMs = max(k.GetProvenWallMs(), w.cmd.GetWallMs())
			w.putKey(k)
		}
	}
}

// endRestored schedules the end of the quarantine that a restore imposed: the keys become free after c.WaitMs of cluster time.
// Keys with a pending deposit keep their Restored flag until the outcome of that deposit is known.
//
// If the deposit transaction from the backup can no longer be included, its key is retired. A new deposit could pay twice,
// because the cluster may already have signed one, with a later nonce, after the backup was made.
func (w *entryTxn) endRestored(c *fsmpb.ConfirmRestore) {
	proof := &fsmpb.Proof{
		Kind: fsmpb.Proof_KIND_OPERATOR, By: truncate(c.GetProof().GetBy()), Detail: truncate(c.GetProof().GetDetail()),
		WallMs: w.cmd.GetWallMs(),
	}
	for _, k := range gather(rows[*fsmpb.Key](w.txn, tableKeys, indexRestored)) {
		if k.GetState() == fsmpb.KeyState_KEY_STATE_RESTING {
			k = copyKey(k)
			k.Proof = proof
			k.FreeAtMs = w.meta.GetClusterTimeMs() + min(c.GetWaitMs(), maxWaitMS)
			if w.atLevel(SafeguardLevel) && w.signedInSharedPool(k) {
				w.resumeShared(k)
			}
			w.putKey(k)
		} else if isPlanned(w.deposit(k.GetPubkey())) {
			w.retire(newRetirement(), k, RetiredRestored, "its deposit was lost, and what was signed for it after the backup is not known")
		}
	}
	w.endQuarantinesWithoutPod()
}

func (w *entryTxn) signedInSharedPool(k *fsmpb.Key) bool {
	return poolByID(w.txn, PoolID(k)).GetSettings().GetCopies() > 0 && w.view().SigningHistory(k.GetPubkey()) != nil && !WaitsForDeposit(k)
}

// resumeShared gives a key back to the pods of its shared pool as soon as a restore is confirmed. These pods sign only through
// the remote signer, so they need not wait for the quarantine to end. The restore marked the key's signing history as unknown,
// so the signer refuses anything that could conflict with a signature made after the backup. The waiting period (FreeAtMs)
// still applies if the key leaves the pool. The caller stores the key.
func (w *entryTxn) resumeShared(k *fsmpb.Key) {
	k.State = fsmpb.KeyState_KEY_STATE_SHARED
	k.ProvenWallMs = max(k.GetProvenWallMs(), w.cmd.GetWallMs())
	k.Proof = nil
	k.ProofFence = k.GetFence()
	k.Restored = false
	w.record("key.free", hexName(k.GetPubkey()), "")
}

// confirmToken reactivates a token that a restore suspended. The result is the resulting [*fsmpb.Token].
func (w *entryTxn) confirmToken(c *fsmpb.ConfirmToken) Result {
	t := first[*fsmpb.Token](w.txn, tableTokens, []byte(c.GetId()))
	switch {
	case t == nil:
		return Result{Refusal: refuseTokenUnknown(truncate(c.GetId()))}
	case !t.GetSuspended():
		return Result{Value: t}
	}
	t = proto.CloneOf(t)
	t.Suspended = false
	mustInsert(w.txn, tableTokens, t)
	w.record("token.confirm", t.GetId(), tokenText(t))
	return Result{Value: t}
}
