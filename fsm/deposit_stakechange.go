package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// planStakeChange adds a top-up, withdrawal, exit or consolidation. The command's ID is an
// idempotency key: at most one transaction nonce is ever used for it, so repeating the command is
// safe. The result is the [*fsmpb.StakeChange].
func (w depositTxn) planStakeChange(c *fsmpb.PlanStakeChange) Result {
	old := w.stakeChange(c.GetId())
	op := c.GetOperation()
	isTopUp := op.GetKind() == fsmpb.StakeOperation_KIND_TOP_UP
	switch {
	case c.GetId() == "" || len(c.GetId()) > maxName || len(c.GetCredentials()) != 32 || !isValidOperation(op):
		return Result{Refusal: refuseStakeChangeInvalid(truncate(c.GetId()))}
	case old != nil && !proto.Equal(old.GetOperation(), op):
		return Result{Refusal: refuseStakeChangeDiffers(c.GetId())}
	case !CanPlanAgain(old):
		return Result{Value: old}
	case w.key(op.GetPubkey()) == nil:
		return Result{Refusal: refuseKeyUnknown(hexName(op.GetPubkey()))}
	case awaitsDeposit(w.key(op.GetPubkey())):
		return Result{Refusal: refuseKeyOffered(hexName(op.GetPubkey()))}
	case w.follows(frontRunKeysAreRetired) && isTopUp && wasFrontRun(w.key(op.GetPubkey())):
		return Result{Refusal: refuseKeyRetired(hexName(op.GetPubkey()), RetiredForeign)}
	}
	for other := range rows(w.txn, tableStakeChanges, indexChangesOfKey, op.GetPubkey()...) {
		if isOpenChange(other) && !IsPQChange(other) {
			return Result{Refusal: refuseStakeChangeOpen(hexName(op.GetPubkey()), other.GetId())}
		}
	}
	if _, refusal := w.signingAccount(c.GetChainId(), c.GetAccount()); refusal != nil {
		return Result{Refusal: refusal}
	}
	if w.follows(exitsAreLimited) && EndsValidator(op) {
		limit := DailyExitLimit{Most: c.GetMaxExitsPerDay()}
		if refusal := w.keys().countExits([][]byte{op.GetPubkey()}, limit); refusal != nil {
			return Result{Refusal: refusal}
		}
	}
	s := &fsmpb.StakeChange{
		Id:            c.GetId(),
		Operation:     op,
		State:         fsmpb.StakeChange_STATE_PLANNED,
		ChainId:       c.GetChainId(),
		Account:       c.GetAccount(),
		Credentials:   c.GetCredentials(),
		PlannedAtMs:   w.meta.GetClusterTimeMs(),
		PlannedWallMs: w.cmd.GetWallMs(),
	}
	if w.follows(stakeChangesHaveVerdicts) {
		s.Earlier = c.GetEarlier()
	}
	detail := audit.StakePlan{
		ID:         s.GetId(),
		Kind:       op.GetKind().String(),
		AmountGwei: op.GetAmountGwei(),
		Target:     op.GetTarget(),
	}
	w.putStakeChange(s, auditaction.StakePlan, detail.String())
	return Result{Value: s}
}

// pqAccount is [depositTxn.signingAccount] for post-quantum requests. They move no ETH and have a
// deadline, so a restore's hold on payments does not apply to them.
func (w depositTxn) pqAccount(chainID uint64, address []byte) (*fsmpb.Account, *Refusal) {
	switch account := w.account(chainID, address); {
	case account == nil:
		return nil, refuseAccountUnknown(address, chainID)
	case account.GetStop() != nil:
		return nil, refuseAccountStopped(address, chainID, account.GetStop().GetReason())
	case account.GetUnsettled():
		return nil, refuseAccountUnsettled(address, chainID)
	default:
		return account, nil
	}
}

// planPQChange plans the transaction of a post-quantum request, and returns its ID. The IDs sort in
// the order of planning, and no restore repeats one.
func (w depositTxn) planPQChange(c *fsmpb.IssuePQRequests, o *fsmpb.PQOrder) string {
	s := &fsmpb.StakeChange{
		Id: fmt.Sprintf("pq-%012d", w.nextFence()),
		Operation: &fsmpb.StakeOperation{
			Kind: fsmpb.StakeOperation_KIND_PQ_REQUEST, Pubkey: o.GetPubkey(), PqRequest: o.GetRequest(),
			Contract: c.GetContract(),
		},
		State:         fsmpb.StakeChange_STATE_PLANNED,
		ChainId:       c.GetChainId(),
		Account:       c.GetAccount(),
		Credentials:   w.view().CurrentCredentials(w.key(o.GetPubkey())),
		PlannedAtMs:   w.meta.GetClusterTimeMs(),
		PlannedWallMs: w.cmd.GetWallMs(),
	}
	mustInsert(w.txn, tableStakeChanges, s)
	return s.GetId()
}

// IsPQChange reports whether a stake change sends a post-quantum request.
func IsPQChange(s *fsmpb.StakeChange) bool {
	return s.GetOperation().GetKind() == fsmpb.StakeOperation_KIND_PQ_REQUEST
}

// CanPlanAgain reports whether a stake change's ID may be used for a new plan. It may if s is nil,
// or if s failed before any transaction was signed.
func CanPlanAgain(s *fsmpb.StakeChange) bool {
	neverSent := len(s.GetAttempts()) == 0 && len(s.GetTxHash()) == 0
	failedUnsigned := s.GetState() == fsmpb.StakeChange_STATE_FAILED && neverSent
	return s == nil || failedUnsigned
}

// isValidOperation reports whether the amount and the target fit the kind of operation. A
// withdrawal of 0 gwei is invalid, because EIP-7002 treats it as an exit.
func isValidOperation(op *fsmpb.StakeOperation) bool {
	amount := op.GetAmountGwei()
	target := len(op.GetTarget())
	switch op.GetKind() {
	case fsmpb.StakeOperation_KIND_TOP_UP, fsmpb.StakeOperation_KIND_WITHDRAWAL:
		return amount > 0 && target == 0
	case fsmpb.StakeOperation_KIND_EXIT:
		return amount == 0 && target == 0
	case fsmpb.StakeOperation_KIND_CONSOLIDATION:
		return amount == 0 && target == PubkeyLength
	default:
		return false
	}
}

// signStakeChange records a transaction before it is sent. The first transaction takes the
// account's next nonce, and replacements keep that nonce.
func (w depositTxn) signStakeChange(c *fsmpb.SignStakeChange) Result {
	s := w.stakeChange(c.GetId())
	a := c.GetAttempt()
	var refusal *Refusal
	switch s.GetState() {
	case fsmpb.StakeChange_STATE_PLANNED:
		refusal = w.takeNonce(s, a)
	case fsmpb.StakeChange_STATE_PENDING:
		refusal = cmp.Or(refuseRehearsal(w.meta), w.checkReplacement(s.GetOperation().GetPubkey(), s.GetAttempts(), a))
	default:
		refusal = refuseStakeChangeOutdated(truncate(c.GetId()), s.GetState())
	}
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	s = proto.CloneOf(s)
	s.State = fsmpb.StakeChange_STATE_PENDING
	s.Attempts = append(s.GetAttempts(), a)
	w.putStakeChange(s, auditaction.StakeSign, s.GetId()+": "+hexName(a.GetTxHash()))
	return Result{}
}

func (w depositTxn) takeNonce(s *fsmpb.StakeChange, a *fsmpb.Attempt) *Refusal {
	account, refusal := w.signingAccount(s.GetChainId(), s.GetAccount())
	if IsPQChange(s) {
		account, refusal = w.pqAccount(s.GetChainId(), s.GetAccount())
		refusal = cmp.Or(refusal, w.view().RefusePQChange(s))
	}
	switch {
	case refusal != nil:
		return refusal
	case a.GetNonce() != account.GetNextNonce():
		return refuseNonceOutdated(a.GetNonce(), account.GetNextNonce())
	case len(a.GetRaw()) == 0 || len(a.GetRaw()) > maxTransactionBytes || len(a.GetTxHash()) != 32:
		return refuseStakeChangeInvalid(s.GetId())
	}
	w.moveNonce(account, a.GetNonce()+1)
	return nil
}

// finishStakeChange records the outcome of a stake change. An unknown outcome also stops all
// deposits from the funding account, because another party may have sent a transaction with the
// change's nonce.
func (w depositTxn) finishStakeChange(c *fsmpb.FinishStakeChange) Result {
	s := w.stakeChange(c.GetId())
	if awaitsVerdict(s) && c.GetFrom() == fsmpb.StakeChange_STATE_FINAL {
		return w.recordVerdict(s, c)
	}
	if !isOpenChange(s) || s.GetState() != c.GetFrom() {
		return Result{Refusal: refuseStakeChangeOutdated(truncate(c.GetId()), s.GetState())}
	}
	if !isPossibleOutcome(s, c) {
		return Result{Refusal: refuseStakeChangeInvalid(s.GetId())}
	}
	s = proto.CloneOf(s)
	s.Reason = truncate(c.GetReason())
	s.State = c.GetTo()
	s.TxHash = c.GetTxHash()
	s.BlockNumber = c.GetBlockNumber()
	if w.follows(stakeChangesHaveVerdicts) && c.GetTo() == fsmpb.StakeChange_STATE_FINAL &&
		c.GetVerdict() == fsmpb.Verdict_VERDICT_AWAITED {
		s.Verdict = fsmpb.Verdict_VERDICT_AWAITED
	}
	dropSignedBytes(s.GetAttempts())
	detail := audit.StakeResult{
		ID: s.GetId(), State: s.GetState().String(), TxHash: s.GetTxHash(), Reason: s.GetReason(),
	}
	w.putStakeChange(s, auditaction.StakeFinish, detail.String())
	if s.GetState() == fsmpb.StakeChange_STATE_UNKNOWN {
		w.recordStop(w.account(s.GetChainId(), s.GetAccount()), s.GetReason(), s.GetAttempts()[0].GetNonce()+1)
	}
	return Result{}
}

// recordVerdict records whether the beacon chain accepted or ignored a stake change after its
// transaction was finalized. An ignored change is marked as failed. Its transaction stays on
// record, which prevents a second transaction for the same ID (see [CanPlanAgain]).
func (w depositTxn) recordVerdict(s *fsmpb.StakeChange, c *fsmpb.FinishStakeChange) Result {
	s = proto.CloneOf(s)
	s.Reason = truncate(c.GetReason())
	s.Verdict = c.GetVerdict()
	detail := s.GetId() + ": " + s.GetReason()
	switch s.GetVerdict() {
	case fsmpb.Verdict_VERDICT_ACCEPTED:
		w.putStakeChange(s, auditaction.StakeAccepted, detail)
	case fsmpb.Verdict_VERDICT_IGNORED:
		s.State = fsmpb.StakeChange_STATE_FAILED
		w.putStakeChange(s, auditaction.StakeIgnored, detail)
	case fsmpb.Verdict_VERDICT_UNKNOWN:
		w.putStakeChange(s, auditaction.StakeUnverified, detail)
	default:
		return Result{Refusal: refuseStakeChangeInvalid(s.GetId())}
	}
	return Result{}
}

func isPossibleOutcome(s *fsmpb.StakeChange, c *fsmpb.FinishStakeChange) bool {
	included := hasAttempt(s.GetAttempts(), c.GetTxHash())
	signed := len(s.GetAttempts()) > 0
	switch c.GetTo() {
	case fsmpb.StakeChange_STATE_FINAL:
		return included
	case fsmpb.StakeChange_STATE_FAILED:
		neverSigned := !signed && len(c.GetTxHash()) == 0
		return included || neverSigned
	case fsmpb.StakeChange_STATE_UNKNOWN:
		return signed && c.GetReason() != ""
	default:
		return false
	}
}

// rewindStakeChanges keeps a restored cluster from repeating a stake change that may have been
// executed after the backup. It goes through the changes in the backup and in old, the state that
// the restore replaces.
//
// A change that was already signed in the backup continues, because its nonce can be used only
// once. Every other change is stored as finished and without a nonce, so that its ID cannot be used
// again. [restoreTxn.settleAccount] later records the dropped nonces as skipped.
func (w depositTxn) rewindStakeChanges(old *entryTxn) {
	changes := collectRows(rowsFrom(w.txn, tableStakeChanges, nil))
	for _, s := range append(changes, collectRows(rowsFrom(old.txn, tableStakeChanges, nil))...) {
		if len(w.stakeChange(s.GetId()).GetAttempts()) > 0 {
			continue
		}
		s = proto.CloneOf(s)
		if isOpenChange(s) || CanPlanAgain(s) {
			s.State = fsmpb.StakeChange_STATE_UNKNOWN
			s.Reason = "a backup was restored: check the funding account's transactions"
		}
		if n := len(s.GetAttempts()); n > 0 && len(s.GetTxHash()) == 0 {
			s.TxHash = s.GetAttempts()[n-1].GetTxHash()
		}
		s.Attempts = nil
		mustInsert(w.txn, tableStakeChanges, s)
	}
}

func (w depositTxn) stakeChange(id string) *fsmpb.StakeChange {
	return rowByID(w.txn, tableStakeChanges, []byte(id))
}

func (w depositTxn) putStakeChange(s *fsmpb.StakeChange, action auditaction.Action, detail string) {
	mustInsert(w.txn, tableStakeChanges, s)
	w.record(action, hexName(s.GetOperation().GetPubkey()), detail)
}

const (
	// indexChangesOfKey has all changes by public key.
	indexChangesOfKey = "key"
	// indexOpenChanges has the planned and pending changes, oldest first, without those of
	// indexPlannedPQ.
	indexOpenChanges = "open"
	// indexPlannedPQ has the planned post-quantum requests by ID.
	indexPlannedPQ = "planned_pq"
	// indexTopUps has the signed top-ups, oldest first.
	indexTopUps = "top_ups"
	// indexAwaitsVerdict has the stake changes whose transaction is finalized, but whose effect on
	// the beacon chain is not known yet, oldest first.
	indexAwaitsVerdict = "awaited"
)

func isOpenChange(s *fsmpb.StakeChange) bool {
	return s.GetState() == fsmpb.StakeChange_STATE_PLANNED || s.GetState() == fsmpb.StakeChange_STATE_PENDING
}

func isPlannedPQ(s *fsmpb.StakeChange) bool {
	return IsPQChange(s) && s.GetState() == fsmpb.StakeChange_STATE_PLANNED
}

func awaitsVerdict(s *fsmpb.StakeChange) bool { return s.GetVerdict() == fsmpb.Verdict_VERDICT_AWAITED }

// StakeChange returns a top-up, withdrawal or consolidation, or nil if the ID is unknown.
func (v *View) StakeChange(id string) *fsmpb.StakeChange {
	return rowByID(v.txn, tableStakeChanges, []byte(id))
}

// StakeChanges iterates over the stake changes in the order of their IDs, starting at from.
func (v *View) StakeChanges(from string) iter.Seq[*fsmpb.StakeChange] {
	return rowsFrom(v.txn, tableStakeChanges, []byte(from))
}

// StakeChangesOf iterates over the changes of one key.
func (v *View) StakeChangesOf(pubkey []byte) iter.Seq[*fsmpb.StakeChange] {
	return rows(v.txn, tableStakeChanges, indexChangesOfKey, pubkey...)
}

// OpenStakeChangeOf returns the planned or pending change of a key, or nil if there is none. It
// leaves out a post-quantum request, which can wait for days and must not block an exit.
func (v *View) OpenStakeChangeOf(pubkey []byte) *fsmpb.StakeChange {
	for s := range v.StakeChangesOf(pubkey) {
		if isOpenChange(s) && !IsPQChange(s) {
			return s
		}
	}
	return nil
}

// PlannedPQChanges iterates over the post-quantum requests that are not signed yet, in the order of
// planning.
func (v *View) PlannedPQChanges() iter.Seq[*fsmpb.StakeChange] {
	return rows(v.txn, tableStakeChanges, indexPlannedPQ)
}

// OpenStakeChanges iterates over planned and pending changes, oldest first. It leaves out those of
// [View.PlannedPQChanges], of which there can be one for each validator.
func (v *View) OpenStakeChanges() iter.Seq[*fsmpb.StakeChange] {
	return rows(v.txn, tableStakeChanges, indexOpenChanges)
}

// AwaitedStakeChanges iterates over the stake changes whose transaction is finalized, but whose
// effect is not known yet. The beacon chain may accept or ignore each of them.
func (v *View) AwaitedStakeChanges() iter.Seq[*fsmpb.StakeChange] {
	return rows(v.txn, tableStakeChanges, indexAwaitsVerdict)
}

// IsStakeChange reports whether txHash belongs to one of the cluster's own stake changes for the
// key.
func (v *View) IsStakeChange(pubkey, txHash []byte) bool {
	for s := range v.StakeChangesOf(pubkey) {
		if bytes.Equal(s.GetTxHash(), txHash) || hasAttempt(s.GetAttempts(), txHash) {
			return true
		}
	}
	return false
}

// TopUpsToday iterates over the signed top-ups of the last 24 hours of cluster time.
func (v *View) TopUpsToday() iter.Seq[*fsmpb.StakeChange] {
	return rowsOfLastDay(v, tableStakeChanges, indexTopUps)
}
