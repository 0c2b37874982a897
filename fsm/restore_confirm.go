package fsm

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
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

func isRestoreOpen(m *fsmpb.Meta) bool { return m.GetRestore().GetOpen() }

func refuseDuringRestore(m *fsmpb.Meta) *Refusal {
	if isRestoreOpen(m) {
		return refuseRestoreUnconfirmed(m.GetRestore().GetNumber())
	}
	return nil
}

// mutableRestore returns the record of the restore for the caller to change. It first replaces the
// record with a copy, because earlier views of the state share the original.
func (w restoreTxn) mutableRestore() *fsmpb.Restore {
	w.meta.Restore = proto.CloneOf(w.meta.GetRestore())
	return w.meta.GetRestore()
}

// RestoreOpen reports whether a restore is unconfirmed. During that time no key is assigned, no new
// deposit is signed, and nothing is applied to logical clouds.
func (v *View) RestoreOpen() bool { return isRestoreOpen(v.Meta()) }

// RestoreMissing lists what is needed before the restore can be confirmed.
func (v *View) RestoreMissing() []Missing { return missingForConfirmation(v.txn, v.Meta(), false) }

func missingForConfirmation(txn *memdb.Txn, meta *fsmpb.Meta, noDeposits bool) []Missing {
	var list []Missing
	if !isRestoreOpen(meta) {
		return nil
	}
	search := meta.GetSeedSearch()
	seed := rowByID(txn, tableSecrets, []byte(SecretSeed))
	if seed != nil && !search.GetDone() && (meta.GetRestore().GetDeposited() || !noDeposits) {
		list = append(list, Missing{Code: MissingSeedSearch, NextIndex: search.GetNextIndex()})
	}
	for a := range rowsFrom(txn, tableAccounts, nil) {
		onOtherChain := search.GetDone() && search.GetChainId() != a.GetChainId()
		if a.GetUnsettled() && !onOtherChain {
			list = append(list, Missing{Code: MissingAccount, Account: a})
		}
	}
	return list
}

// confirmRestore records an operator's confirmation of a restore, which lets the cluster assign
// keys and sign again. Repeating the command is safe.
//
// Pods that use the remote signer get their keys back at once, and the keys without a pod become
// free or shared. Keys that a pod had as keystores stay in quarantine until that pod asks for them
// again or is proven to have stopped. No secret leaves the cluster before the barrier, which is the
// cluster time c.WaitMs from now.
func (w restoreTxn) confirmRestore(c *fsmpb.ConfirmRestore) Result {
	r := w.meta.GetRestore()
	switch {
	case c.GetProof().GetKind() != fsmpb.Proof_KIND_OPERATOR:
		return Result{Refusal: refuseRestoreProofInvalid(c.GetProof().GetKind())}
	case r == nil || r.GetNumber() != c.GetNumber():
		return Result{Refusal: refuseRestoreOutdated(c.GetNumber(), r.GetNumber())}
	case !r.GetOpen():
		return Result{}
	}
	if list := missingForConfirmation(w.txn, w.meta, c.GetNoDeposits()); len(list) > 0 {
		codes := make([]string, len(list))
		details := make([]string, len(list))
		for i, m := range list {
			codes[i] = m.Code
			details[i] = m.recordText()
		}
		return Result{Refusal: refuseRestoreIncomplete(strings.Join(details, "; "), strings.Join(codes, ", "))}
	}
	r = w.mutableRestore()
	r.ConfirmedBy = truncate(w.cmd.GetCaller().GetName())
	r.Open = false
	r.ConfirmedWallMs = w.cmd.GetWallMs()
	r.ConfirmedSecond = w.clusterSecond()
	w.record(auditaction.RestoreConfirm, w.meta.GetClusterId(),
		fmt.Sprintf("restore %d: %s by %s", r.GetNumber(), c.GetProof().GetDetail(), c.GetProof().GetBy()))
	waitMS := min(c.GetWaitMs(), maxWaitMS)
	if !w.follows(restoresEndInABarrier) {
		w.confirmWithoutBarrier(c, waitMS)
		return Result{}
	}
	r.BarrierMs = w.meta.GetClusterTimeMs() + waitMS
	r.QuietEpoch = c.GetQuietEpoch()
	r.ConfirmedFence = w.meta.GetFence()
	if c.GetHoldDeposits() {
		w.holdPayments("the confirmation asked for it")
	}
	if c.GetKeepFeeRecipients() {
		w.keepFeeRecipients()
	}
	w.storeChosenRecipients()
	w.stopForUnexplainedNonces()
	w.signing().resumeRemote()
	w.endRestoreQuarantine(c, w.putKey)
	return Result{}
}

// endRestoreQuarantine ends the quarantine that a restore imposed. It sets the confirmation as each
// such key's proof, and passes the key to the function store. Keys with a pending deposit keep
// their Restored flag until the outcome of that deposit is known.
//
// If the deposit transaction from the backup can no longer be included, its key is retired. A new
// deposit could pay twice, because the cluster may already have signed one, with a later nonce,
// after the backup was made.
func (w restoreTxn) endRestoreQuarantine(c *fsmpb.ConfirmRestore, store func(*fsmpb.Key)) {
	proof := &fsmpb.Proof{
		Kind: fsmpb.Proof_KIND_OPERATOR, By: truncate(c.GetProof().GetBy()), Detail: truncate(c.GetProof().GetDetail()),
		WallMs: w.cmd.GetWallMs(),
	}
	for _, k := range collectRows(rows(w.txn, tableKeys, indexRestored)) {
		if k.GetState() == fsmpb.KeyState_KEY_STATE_RESTING {
			k = copyKey(k)
			k.Proof = proof
			store(k)
		} else if isPlanned(w.deposit(k.GetPubkey())) {
			w.keys().retire(newRetirement(), k, RetiredRestored,
				"its deposit was lost, and what was signed for it after the backup is not known")
		}
	}
	w.keys().endQuarantinesWithoutPod()
}

// confirmToken reactivates a token that a restore suspended. The result is the resulting
// [*fsmpb.Token].
func (w restoreTxn) confirmToken(c *fsmpb.ConfirmToken) Result {
	t := rowByID(w.txn, tableTokens, []byte(c.GetId()))
	switch {
	case t == nil:
		return Result{Refusal: refuseTokenUnknown(truncate(c.GetId()))}
	case !t.GetSuspended():
		return Result{Value: t}
	}
	t = proto.CloneOf(t)
	t.Suspended = false
	t.Revoked = false
	mustInsert(w.txn, tableTokens, t)
	w.record(auditaction.TokenConfirm, t.GetId(), tokenText(t))
	return Result{Value: t}
}
