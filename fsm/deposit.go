package fsm

import (
	"cmp"
	"fmt"
	"iter"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file records the keys that are derived from the seed, and the transactions that pay their
// deposits. deposit_observe.go records what the leader then sees on the chain. A deposit has these
// transitions:
//
//	from          to       cause
//	(none)        planned  A request, a pool or the spare keys need a key (planDeposit).
//	planned       signed   The leader commits a transaction before it sends it (signDeposits).
//	signed        sent     An execution client has accepted the transaction.
//	signed, sent  mined    A block includes one of the deposit's transactions.
//	mined         sent     A reorg has removed that block.
//	mined         final    That block is finalized.
//	signed, sent  planned  The deposit is lost: none of its transactions can be included anymore.
//
// These invariants keep a deposit from being paid twice:
//
//   - Only a planned deposit is signed, and it takes the funding account's next nonce. So a
//     repeated or delayed command is refused.
//   - A replacement has the nonce of the transaction that it replaces, so the chain includes at
//     most one of them.
//   - An account that is stopped, or whose next nonce is unknown after a restore, gets no new
//     deposit ([depositTxn.signingAccount]).
//
// deposit_adopted.go keeps the cluster from paying for a key in place of one that it already has.

// PubkeyLength is the length in bytes of a compressed BLS12-381 public key.
const PubkeyLength = 48

// generateKeys adds keys that were derived from the seed at its next unused indexes. The command
// states the first index, so a delayed duplicate is refused. If a key was already imported, its
// index is skipped, because the cluster must not pay for that key.
func (w depositTxn) generateKeys(c *fsmpb.GenerateKeys) Result {
	if w.seal().secret(SecretSeed) == nil {
		return Result{Refusal: refuseSeedMissing()}
	}
	if c.GetFirstIndex() != w.meta.GetNextIndex() {
		return Result{Refusal: refuseIndexOutdated(c.GetFirstIndex(), w.meta.GetNextIndex())}
	}
	if w.follows(offersHaveOwnIndexes) &&
		c.GetFirstIndex()+uint64(len(c.GetPubkeys())) > FirstOfferedIndex {
		return Result{Refusal: refuseSeedExhausted(c.GetFirstIndex())}
	}
	seen := make(map[string]bool, len(c.GetPubkeys()))
	for i, pubkey := range c.GetPubkeys() {
		if len(pubkey) != PubkeyLength {
			return Result{Refusal: refusePubkeyInvalid(i, len(pubkey))}
		}
		known := w.key(pubkey)
		derivedBefore := known != nil && !known.GetImported()
		if seen[string(pubkey)] || derivedBefore {
			return Result{Refusal: refuseKeyKnown(pubkey)}
		}
		seen[string(pubkey)] = true
	}
	for _, pubkey := range c.GetPubkeys() {
		if w.key(pubkey) != nil {
			w.record(auditaction.KeySkip, hexName(pubkey),
				fmt.Sprintf("imported; it is index %d of the seed", w.meta.GetNextIndex()))
			w.meta.NextIndex++
			continue
		}
		w.putKey(&fsmpb.Key{
			Pubkey:  pubkey,
			State:   fsmpb.KeyState_KEY_STATE_GENERATED,
			Ordinal: w.nextOrdinal(),
			Index:   w.meta.GetNextIndex(),
		})
		w.meta.NextIndex++
	}
	if n := len(c.GetPubkeys()); n > 0 {
		w.recordIfAudited(auditaction.KeysGenerate, SecretSeed, "%s from index %d",
			plural(n, "key"), c.GetFirstIndex())
	}
	w.keys().assignKeys()
	return Result{}
}

// planDeposit assigns a generated key to a pool and plans its deposit. The deposit will use the
// pool's current terms: its withdrawal credentials, amount and payer. The caller stores the key.
func (w depositTxn) planDeposit(k *fsmpb.Key, pool uint32) *fsmpb.Key {
	k.Origin = originIn(poolByID(w.txn, pool))
	k.State = fsmpb.KeyState_KEY_STATE_DEPOSITING
	w.pools().addToPoolCount(pool, 1)
	w.meta.NextDeposit++
	w.putDeposit(&fsmpb.Deposit{
		Pubkey: k.GetPubkey(),
		Seq:    w.meta.GetNextDeposit(),
		State:  fsmpb.DepositState_DEPOSIT_STATE_PLANNED,
		Pool:   pool,
	})
	return k
}

func isPlanned(d *fsmpb.Deposit) bool {
	return d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_PLANNED
}

// isUnpaid reports whether no transaction was ever signed for the deposit. Only such a deposit may
// be dropped freely. Once a transaction is signed, the deposit is needed as the record of how a
// nonce of the funding account was used.
func isUnpaid(d *fsmpb.Deposit) bool { return isPlanned(d) && len(d.GetLosses()) == 0 }

// maySign reports whether a deposit may be signed. The deposit must be planned, and its key must
// not be blocked by a restore. A deposit whose earlier transactions can no longer be included is
// signed again only if a request or a shared pool still needs its key.
func (w depositTxn) maySign(d *fsmpb.Deposit) bool {
	k := w.key(d.GetPubkey())
	if !isPlanned(d) || k.GetRestored() {
		return false
	}
	requestNeedsKey := k.GetReservedBy() != ""
	poolNeedsKey := isUnreservedDepositing(k) &&
		PoolID(k) != 0 &&
		sharedKeyShortfall(poolByID(w.txn, PoolID(k))) >= 0
	return isUnpaid(d) || requestNeedsKey || poolNeedsKey
}

// firstUnpaidDeposit returns the pool's oldest deposit that was never signed and whose key is
// reserved by a request. It returns nil if there is none.
func (w depositTxn) firstUnpaidDeposit(pool uint32) *fsmpb.Deposit {
	// A shared pool can have any number of deposits that no request reserves.
	if countWithPrefix(w.txn, tableKeys, indexReservedDepositing, poolKey(pool)) == 0 {
		return nil
	}
	for d := range rows(w.txn, tableDeposits, indexUnpaid, poolKey(pool)...) {
		if w.key(d.GetPubkey()).GetReservedBy() != "" {
			return d
		}
	}
	return nil
}

const (
	// maxNonce is so far below the highest possible nonce (EIP-2681: 2^64-2) that computations with
	// nonces cannot overflow.
	maxNonce = 1<<63 - 1
	// maxTransactionBytes is the longest transaction, in bytes, that execution clients forward.
	maxTransactionBytes = 128 << 10
)

// openAccount records a funding account with its next nonce. Repeating it changes nothing. All
// accounts of a chain ID must have the same genesis hash.
func (w depositTxn) openAccount(c *fsmpb.OpenAccount) Result {
	a := c.GetAccount()
	incomplete := a.GetChainId() == 0 || len(a.GetAddress()) != 20 || len(a.GetGenesisHash()) != 32
	if incomplete || a.GetNextNonce() > maxNonce {
		return Result{Refusal: refuseAccountIncomplete()}
	}
	if refusal := w.checkGenesis(a.GetChainId(), a.GetGenesisHash()); refusal != nil {
		return Result{Refusal: refusal}
	}
	if w.account(a.GetChainId(), a.GetAddress()) == nil {
		mustInsert(w.txn, tableAccounts, &fsmpb.Account{
			ChainId:     a.GetChainId(),
			GenesisHash: a.GetGenesisHash(),
			Address:     a.GetAddress(),
			FirstNonce:  a.GetNextNonce(),
			NextNonce:   a.GetNextNonce(),
			Unsettled:   isRestoreOpen(w.meta),
		})
		w.record(auditaction.AccountOpen, hexName(a.GetAddress()), "")
	}
	return Result{}
}

func (w depositTxn) account(chainID uint64, address []byte) *fsmpb.Account {
	return rowByID(w.txn, tableAccounts, accountKey(chainID, address))
}

// signDeposits records signed deposit transactions, either all of them or none. Every deposit must
// be in the planned state. The transactions must use the funding account's next nonces, in order.
func (w depositTxn) signDeposits(c *fsmpb.SignDeposits) Result {
	account, refusal := w.signingAccount(c.GetChainId(), c.GetAccount())
	refusal = cmp.Or(refusal, w.pq().refuseAfterIzar(refuseIzarDeposit))
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	seen := make(map[string]bool, len(c.GetDeposits()))
	for i, s := range c.GetDeposits() {
		if want := account.GetNextNonce() + uint64(i); s.GetAttempt().GetNonce() != want {
			return Result{Refusal: refuseNonceOutdated(s.GetAttempt().GetNonce(), want)}
		}
		d := w.deposit(s.GetPubkey())
		held := w.view().AdoptionHold(PoolID(w.key(s.GetPubkey()))) != NoAdoptionHold
		if d == nil || !w.maySign(d) || held || seen[string(s.GetPubkey())] {
			return Result{Refusal: refuseDepositNotPlanned(s.GetPubkey())}
		}
		malformed := checkSigned(s)
		disputed := w.restores().refuseDisputedOwner(w.key(s.GetPubkey()), s.GetCredentials())
		if refusal := cmp.Or(malformed, disputed); refusal != nil {
			return Result{Refusal: refusal}
		}
		t := termsOf(w.txn, w.key(s.GetPubkey()).GetOrigin())
		differsFromKey := t != nil && !hasTerms(t, s.GetCredentials(), s.GetAmountGwei())
		differsFromEarlier := w.follows(newNoncesPayPresentTerms) &&
			WasSignedOtherwise(d, s.GetCredentials(), s.GetAmountGwei())
		if differsFromKey || differsFromEarlier {
			return Result{Refusal: refuseDepositTermsDiffer(s.GetPubkey())}
		}
		seen[string(s.GetPubkey())] = true
	}
	for _, s := range c.GetDeposits() {
		d := copyDeposit(w.deposit(s.GetPubkey()))
		w.keys().markPoolChanged(d.GetPool())
		d.State = fsmpb.DepositState_DEPOSIT_STATE_SIGNED
		d.Pool = 0
		d.AmountGwei = s.GetAmountGwei()
		d.Credentials = s.GetCredentials()
		d.Signature = s.GetSignature()
		d.ChainId = c.GetChainId()
		d.Account = c.GetAccount()
		d.Attempts = []*fsmpb.Attempt{s.GetAttempt()}
		d.SignedAtMs = w.meta.GetClusterTimeMs()
		w.putDeposit(d)
		w.record(auditaction.DepositSign, hexName(d.GetPubkey()), hexName(s.GetAttempt().GetTxHash()))
	}
	w.moveNonce(account, account.GetNextNonce()+uint64(len(c.GetDeposits())))
	// Assign keys again, because a spare key may just have had its deposit signed. A pod that waits
	// for a key with an unsigned deposit can get the spare key instead. The unsigned deposit is
	// then dropped.
	w.keys().assignKeys()
	return Result{}
}

// signingAccount returns the account if its next nonce may be used. It refuses an account that is
// unknown or stopped, or whose next nonce is unknown because of a restore.
func (w depositTxn) signingAccount(chainID uint64, address []byte) (*fsmpb.Account, *Refusal) {
	account := w.account(chainID, address)
	if account == nil {
		return nil, refuseAccountUnknown(address, chainID)
	}
	if s := stopOf(w.meta, account); s != nil {
		return nil, refuseAccountStopped(address, chainID, s.GetReason())
	}
	if account.GetUnsettled() {
		return nil, refuseAccountUnsettled(address, chainID)
	}
	return account, nil
}

// checkSigned checks the lengths of a signed deposit's fields. The deposit contract takes
// withdrawal credentials of 32 bytes and a BLS signature of 96 bytes.
func checkSigned(s *fsmpb.SignedDeposit) *Refusal {
	a := s.GetAttempt()
	switch n := len(a.GetRaw()); {
	case n == 0 || n > maxTransactionBytes || len(a.GetTxHash()) != 32:
		return refuseDepositTransactionInvalid(s.GetPubkey(), n, len(a.GetTxHash()))
	case len(s.GetCredentials()) != 32 || len(s.GetSignature()) != 96:
		return refuseDepositDataInvalid(s.GetPubkey(), len(s.GetCredentials()), len(s.GetSignature()))
	}
	return nil
}

// MaxAttempts is the maximum number of transactions with rising fees for one nonce, which only a
// fault reaches. One more may follow if it lowers the fee cap.
const MaxAttempts = 64

// replaceDeposit records a replacement transaction before it is sent. All transactions of a deposit
// have the same nonce, so the chain includes only one of them. All of them are kept, because any of
// them may be the one that is included.
func (w depositTxn) replaceDeposit(c *fsmpb.ReplaceDeposit) Result {
	d := w.deposit(c.GetPubkey())
	a := c.GetAttempt()
	if d == nil || !isPending(d) {
		return Result{Refusal: refuseDepositNotPending(c.GetPubkey())}
	}
	refusal := cmp.Or(refuseRehearsal(w.meta), w.checkReplacement(c.GetPubkey(), d.GetAttempts(), a))
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	d = copyDeposit(d)
	d.Attempts = append(d.GetAttempts(), a)
	w.putDeposit(d)
	w.record(auditaction.DepositReplace, hexName(d.GetPubkey()), hexName(a.GetTxHash()))
	return Result{}
}

// checkReplacement checks a further transaction for a nonce. Either both of its fees rise, or its
// fee cap falls, which frees a nonce whose last transaction offers more than clients accept.
func (w depositTxn) checkReplacement(pubkey []byte, attempts []*fsmpb.Attempt, a *fsmpb.Attempt) *Refusal {
	last := attempts[len(attempts)-1]
	raises := a.GetFeeCapWei() > last.GetFeeCapWei() && a.GetTipWei() > last.GetTipWei()
	lowers := w.follows(feeCapsCanFall) && a.GetFeeCapWei() < last.GetFeeCapWei()
	most := MaxAttempts
	if lowers {
		most++
	}
	switch {
	case a.GetNonce() != last.GetNonce():
		return refuseReplacementNonceDiffers(a.GetNonce(), pubkey, last.GetNonce())
	case !raises && !lowers:
		return refuseReplacementFeeLow(pubkey, last.GetFeeCapWei(), last.GetTipWei())
	case len(a.GetRaw()) == 0 || len(a.GetRaw()) > maxTransactionBytes || len(a.GetTxHash()) != 32 ||
		hasAttempt(attempts, a.GetTxHash()):
		return refuseReplacementInvalid(pubkey, len(a.GetRaw()), a.GetTxHash())
	case len(attempts) >= most:
		return refuseReplacedTooOften(pubkey, len(attempts)-1)
	}
	return nil
}

// isPending reports whether the deposit was signed and is not included in a block.
func isPending(d *fsmpb.Deposit) bool {
	return d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_SIGNED ||
		d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_SENT
}

// DayMS is a day in milliseconds of cluster time.
const DayMS = 24 * 60 * 60 * 1000

// indexSigned has the deposits that are past the planned state, ordered by the cluster time at
// which they were signed.
const indexSigned = "signed"

func isSigned(d *fsmpb.Deposit) bool { return !isPlanned(d) }

func signedKey(d *fsmpb.Deposit) []byte {
	return append(orderKey(d.GetSignedAtMs()), orderKey(d.GetSeq())...)
}

// SignedToday iterates over the deposits that were signed within the last 24 hours of cluster time,
// oldest first. A deposit appears once, however many transactions it has. A lost deposit appears
// again when it is signed again. Older program versions did not record the signing time, so their
// deposits count as signed at cluster time 0.
func (v *View) SignedToday() iter.Seq[*fsmpb.Deposit] {
	return rowsOfLastDay(v, tableDeposits, indexSigned)
}

// rowsOfLastDay iterates over the rows of the last 24 hours in an index that is ordered by cluster
// time.
func rowsOfLastDay[T any](v *View, t table[T], index string) iter.Seq[T] {
	now := v.Meta().GetClusterTimeMs()
	return func(yield func(T) bool) {
		must(v.txn.Ascend(t.name, index, orderKey(max(now, DayMS-1)-DayMS+1), func(row any) bool {
			return yield(rowOf[T](row, nil))
		}))
	}
}

// recordStepTime stores in d the time at which the deposit reached its current state. If the
// deposit has gone back to an earlier state, as after a reorg, the times of the undone steps are
// cleared. The argument old is nil for a new deposit.
func (w depositTxn) recordStepTime(old, d *fsmpb.Deposit) {
	if !w.follows(depositStepsAreTimed) {
		return
	}
	now := w.cmd.GetWallMs()
	if isPending(old) && len(d.GetAttempts()) > len(old.GetAttempts()) {
		d.ReplacedWallMs = now
		return
	}
	switch d.GetState() {
	case fsmpb.DepositState_DEPOSIT_STATE_PLANNED:
		d.PlannedWallMs = now
		d.SignedWallMs = 0
		d.SentWallMs = 0
		d.ReplacedWallMs = 0
	case fsmpb.DepositState_DEPOSIT_STATE_SIGNED:
		d.SignedWallMs = now
	case fsmpb.DepositState_DEPOSIT_STATE_SENT:
		d.SentWallMs = cmp.Or(d.GetSentWallMs(), now)
		d.MinedWallMs = 0
	case fsmpb.DepositState_DEPOSIT_STATE_MINED:
		d.MinedWallMs = now
	case fsmpb.DepositState_DEPOSIT_STATE_FINAL:
		d.FinalWallMs = now
	}
}
