package fsm

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// observeDeposits records what the leader saw on the chain. It skips observations that are outdated
// or that refer to unknown transactions, so repeating it is safe.
func (w depositTxn) observeDeposits(c *fsmpb.ObserveDeposits) Result {
	var freed []*fsmpb.Key
	var sent, mined []string
	retired := newRetirement()
	anyLost := false
	for _, o := range c.GetObservations() {
		old := w.deposit(o.GetPubkey())
		if old == nil || w.mayBeFromLostHistory(o) {
			continue
		}
		d := copyDeposit(old)
		if !applyObservation(d, o) {
			continue
		}
		if o.GetKind() == fsmpb.Observation_KIND_FOREIGN {
			w.keys().retire(retired, w.key(old.GetPubkey()), RetiredForeign, o.GetReason())
			continue
		}
		w.putDeposit(d)
		w.keys().markPoolChanged(PoolID(w.key(d.GetPubkey())))
		switch o.GetKind() {
		case fsmpb.Observation_KIND_FINAL:
			w.record(auditaction.DepositFinal, hexName(d.GetPubkey()), hexName(d.GetTxHash()))
			if k := w.key(d.GetPubkey()); k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
				freed = append(freed, copyKey(k))
			}
		case fsmpb.Observation_KIND_LOST:
			w.record(auditaction.DepositLost, hexName(d.GetPubkey()), truncate(o.GetReason()))
			w.stopAfterLoss(d, o)
			anyLost = true
			if k := w.key(d.GetPubkey()); k.GetRestored() {
				w.keys().retire(retired, k, RetiredRestored,
					"its deposit was lost, and what was signed for it after the backup is not known")
			}
		case fsmpb.Observation_KIND_UNMINED:
			w.record(auditaction.DepositUnmined, hexName(d.GetPubkey()), truncate(o.GetReason()))
		case fsmpb.Observation_KIND_SENT:
			sent = append(sent, hexName(d.GetPubkey()))
		case fsmpb.Observation_KIND_MINED:
			mined = append(mined, hexName(d.GetPubkey()))
		case fsmpb.Observation_KIND_UNSPECIFIED, fsmpb.Observation_KIND_FOREIGN:
		}
	}
	w.recordObservedDeposits(auditaction.DepositsSent, sent)
	w.recordObservedDeposits(auditaction.DepositsMined, mined)
	w.keys().detachRetiredKeys(retired)
	if anyLost {
		w.retireCanceledDeposits()
	}
	w.keys().free(freed)
	return Result{}
}

// mayBeFromLostHistory reports whether the observation may be wrong because of an unconfirmed
// restore. The restored state lacks the transactions that the cluster signed after the backup. Such
// a transaction can make a deposit appear to be lost, or to be paid by a third party.
func (w depositTxn) mayBeFromLostHistory(o *fsmpb.Observation) bool {
	kind := o.GetKind()
	lostOrForeign := kind == fsmpb.Observation_KIND_LOST || kind == fsmpb.Observation_KIND_FOREIGN
	return isRestoreOpen(w.meta) && lostOrForeign
}

// recordObservedDeposits writes one audit record for a batch of deposits that reached the same
// state, such as "sent". They share a record because there may be hundreds at a time.
func (w depositTxn) recordObservedDeposits(action auditaction.Action, pubkeys []string) {
	if len(pubkeys) > 0 {
		w.recordIfAudited(action, "", "%s: %s", plural(len(pubkeys), "deposit"), truncateList(pubkeys))
	}
}

const blockHashLength = 32

// applyObservation updates the deposit from an observation of the chain. It returns false if the
// observation does not apply to the deposit (see [observationApplies]).
func applyObservation(d *fsmpb.Deposit, o *fsmpb.Observation) bool {
	if !observationApplies(d, o) {
		return false
	}
	switch o.GetKind() {
	case fsmpb.Observation_KIND_SENT:
		d.State = fsmpb.DepositState_DEPOSIT_STATE_SENT
	case fsmpb.Observation_KIND_MINED:
		d.State = fsmpb.DepositState_DEPOSIT_STATE_MINED
		d.TxHash = o.GetTxHash()
		d.BlockNumber = o.GetBlockNumber()
		d.BlockHash = o.GetBlockHash()
	case fsmpb.Observation_KIND_UNMINED:
		d.State = fsmpb.DepositState_DEPOSIT_STATE_SENT
		d.TxHash = nil
		d.BlockNumber = 0
		d.BlockHash = nil
	case fsmpb.Observation_KIND_FINAL:
		d.State = fsmpb.DepositState_DEPOSIT_STATE_FINAL
		dropSignedBytes(d.GetAttempts())
	case fsmpb.Observation_KIND_LOST:
		recordLoss(d, truncate(o.GetReason()))
	case fsmpb.Observation_KIND_UNSPECIFIED, fsmpb.Observation_KIND_FOREIGN:
	}
	return true
}

// dropSignedBytes removes the raw transactions from attempts that will never be sent again. It also
// drops the blocks at which they were signed, which matter only while the payment is open.
func dropSignedBytes(attempts []*fsmpb.Attempt) {
	for i, a := range attempts {
		attempts[i] = &fsmpb.Attempt{
			Nonce:     a.GetNonce(),
			TxHash:    a.GetTxHash(),
			FeeCapWei: a.GetFeeCapWei(),
			TipWei:    a.GetTipWei(),
		}
	}
}

// observationApplies reports whether an observation applies to the deposit. It must refer to one of
// the deposit's recorded transactions or to its block, and must contain new information.
func observationApplies(d *fsmpb.Deposit, o *fsmpb.Observation) bool {
	var (
		ours      = hasAttempt(d.GetAttempts(), o.GetTxHash())
		sameBlock = bytes.Equal(d.GetBlockHash(), o.GetBlockHash())
		signed    = d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_SIGNED
		pending   = isPending(d)
		mined     = d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_MINED
	)
	switch o.GetKind() {
	case fsmpb.Observation_KIND_SENT:
		return signed && ours
	case fsmpb.Observation_KIND_MINED:
		return (pending || mined) && ours && !sameBlock && len(o.GetBlockHash()) == blockHashLength
	case fsmpb.Observation_KIND_UNMINED, fsmpb.Observation_KIND_FINAL:
		return mined && sameBlock
	case fsmpb.Observation_KIND_LOST:
		return pending && ours
	case fsmpb.Observation_KIND_FOREIGN:
		return isPlanned(d)
	default:
		return false
	}
}

// hasAttempt reports whether the transaction is one of the attempts.
func hasAttempt(attempts []*fsmpb.Attempt, txHash []byte) bool {
	return slices.ContainsFunc(attempts, func(a *fsmpb.Attempt) bool {
		return bytes.Equal(a.GetTxHash(), txHash)
	})
}

// recordLoss records that none of the deposit's transactions can be included anymore, and returns
// the deposit to the planned state.
func recordLoss(d *fsmpb.Deposit, reason string) {
	for _, a := range d.GetAttempts() {
		d.Losses = append(d.Losses, &fsmpb.Loss{
			Nonce: a.GetNonce(), TxHash: a.GetTxHash(), Reason: reason,
			ChainId: d.GetChainId(), Account: d.GetAccount(),
		})
	}
	d.State = fsmpb.DepositState_DEPOSIT_STATE_PLANNED
	d.Attempts = nil
}

// observeFinalizedBlock records the newest finalized block. Later leaders use it to recognize a
// chain that was reset. A block from a different chain always replaces the recorded block, whatever
// its number.
func (w depositTxn) observeFinalizedBlock(c *fsmpb.SeeFinal) Result {
	b := c.GetBlock()
	if b.GetChainId() == 0 || len(b.GetGenesisHash()) != blockHashLength || len(b.GetHash()) != blockHashLength {
		return Result{Refusal: refuseFinalBlockIncomplete()}
	}
	if refusal := w.checkGenesis(b.GetChainId(), b.GetGenesisHash()); refusal != nil {
		return Result{Refusal: refusal}
	}
	old := w.meta.GetFinalBlock()
	sameChain := old.GetChainId() == b.GetChainId() &&
		bytes.Equal(old.GetGenesisHash(), b.GetGenesisHash())
	if sameChain && old.GetNumber() >= b.GetNumber() {
		// The block is older than the recorded one, or the same.
		return Result{}
	}
	w.meta.FinalBlock = b
	return Result{}
}

// checkGenesis refuses a chain ID that is already recorded with a different genesis hash.
func (w depositTxn) checkGenesis(chainID uint64, genesis []byte) *Refusal {
	// All accounts of a chain have the same genesis hash, so checking the first one is enough.
	for known := range rows(w.txn, tableAccounts, indexID, orderKey(chainID)...) {
		if !bytes.Equal(known.GetGenesisHash(), genesis) {
			return refuseChainDiffers(chainID, known.GetGenesisHash(), genesis)
		}
		break
	}
	return nil
}

// setDepositStatus records why deposits are waiting and since when, together with the balance of
// the funding account.
func (w depositTxn) setDepositStatus(c *fsmpb.SetDepositStatus) Result {
	if refusal := checkFunds(c.GetFunds()); refusal != nil {
		return Result{Refusal: refusal}
	}
	old := w.depositStatus()
	s := &fsmpb.DepositStatus{
		Code: c.GetCode(), Detail: c.GetDetail(), SinceWallMs: w.cmd.GetWallMs(),
		Funds: old.GetFunds(), SpareKeys: old.GetSpareKeys(),
	}
	if f := c.GetFunds(); f != nil {
		s.Funds = proto.CloneOf(f)
		s.Funds.WallMs = old.GetFunds().GetWallMs()
		if !proto.Equal(s.GetFunds(), old.GetFunds()) {
			s.Funds.WallMs = w.cmd.GetWallMs()
		}
	}
	if old.GetCode() == s.GetCode() {
		s.SinceWallMs = old.GetSinceWallMs()
		if old != nil && old.GetDetail() == s.GetDetail() && proto.Equal(s.GetFunds(), old.GetFunds()) {
			// Skip the write, because nothing has changed and a write would wake the table's
			// watchers.
			return Result{}
		}
	}
	mustInsert(w.txn, tableStatus, s)
	return Result{}
}

func (w depositTxn) depositStatus() *fsmpb.DepositStatus {
	return rowByID(w.txn, tableStatus, []byte{0})
}

// maxWeiDigits is the maximum length of an amount in wei. A number of 256 bits has at most 78
// decimal digits.
const maxWeiDigits = 78

func checkFunds(f *fsmpb.Funds) *Refusal {
	if n := len(f.GetAccount()); n != 0 && n != 20 {
		return refuseAddressInvalid(n)
	}
	for _, wei := range []string{
		f.GetBalanceWei(), f.GetGasPriceWei(), f.GetInFlightWei(), f.GetWaitingWei(), f.GetMissingWei(),
	} {
		if len(wei) > maxWeiDigits {
			return refuseAmountTooLong(len(wei))
		}
		for _, r := range wei {
			if r < '0' || r > '9' {
				return refuseAmountInvalid(wei)
			}
		}
	}
	return nil
}
