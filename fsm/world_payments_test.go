package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const firstNonce = 5

// payments are the transactions of the funding account in all histories. Whatever the chain
// includes is final.
type payments struct {
	// mempool has every transaction that was ever signed. Any of them can be included once its
	// nonce is next.
	mempool []*transaction
	chain   []*transaction
	paidFor map[string]string
	// unfunded has the imported keys without a deposit.
	unfunded  map[string]bool
	generated map[uint64]bool
	// idle has the keys that have been in quarantine without a pod since the last restore was
	// confirmed.
	idle map[string]bool
	// rehearsing is set from a restore until the operator tries to confirm it. Until then, the
	// restore may be only a rehearsal.
	rehearsing bool
	// restoredNonce is the next nonce according to the last restored backup.
	restoredNonce uint64
}

type transaction struct {
	hash  []byte
	nonce uint64
	// key is nil unless the transaction is a deposit.
	key *fsmpb.Key
	// hidden transactions are in no mempool that the cluster sees.
	hidden bool
}

func newPayments() payments {
	return payments{
		paidFor:   map[string]string{},
		unfunded:  map[string]bool{},
		generated: map[uint64]bool{},
		idle:      map[string]bool{},
	}
}

func (w *world) account() *fsmpb.Account { return w.view().Account(1, testAccount(1).GetAddress()) }

func (w *world) nextNonce() uint64 { return firstNonce + uint64(len(w.chain)) }

func (w *world) isPaid(key []byte) bool {
	return slices.ContainsFunc(w.chain, func(tx *transaction) bool { return string(tx.key.GetPubkey()) == string(key) })
}

func (w *world) newAttempt(nonce, fee uint64) *fsmpb.Attempt {
	return &fsmpb.Attempt{Nonce: nonce, TxHash: sumOf([]byte(w.newID())), Raw: []byte{1}, FeeCapWei: fee, TipWei: fee}
}

func (w *world) send(a *fsmpb.Attempt, key *fsmpb.Key) {
	w.forbid(w.rehearsing, rehearsalPays, "nonce %d", a.GetNonce())
	w.mempool = append(w.mempool, &transaction{hash: a.GetTxHash(), nonce: a.GetNonce(), key: key})
}

// mine includes transactions until none has the next nonce. A hidden one can reappear at any time.
func (w *world) mine() {
	for {
		unfit := func(tx *transaction) bool { return tx.nonce != w.nextNonce() || (tx.hidden && !w.oneIn(3)) }
		tx := pick(w, slices.DeleteFunc(slices.Clone(w.mempool), unfit))
		if tx == nil {
			return
		}
		w.forbid(tx.key != nil && w.isPaid(tx.key.GetPubkey()), paidTwice, "index %d", tx.key.GetIndex())
		w.chain = append(w.chain, tx)
	}
}

func (w *world) hide() {
	for _, tx := range w.mempool {
		tx.hidden = true
	}
}

// stranger includes another party's transaction from the funding account.
func (w *world) stranger() { w.chain = append(w.chain, &transaction{nonce: w.nextNonce()}) }

// stopAccount stops payments for another party's pending transaction, which then vanishes.
func (w *world) stopAccount() {
	a := w.account()
	stop := &fsmpb.Stop{Reason: "a stranger", Nonce: a.GetNextNonce() + 1}
	w.stopped = w.accepts(&fsmpb.StopAccount{ChainId: 1, Account: a.GetAddress(), Stop: stop}) || w.stopped
}

// replace raises the fees of all pending transactions.
func (w *world) replace() {
	higher := func(attempts []*fsmpb.Attempt) *fsmpb.Attempt {
		last := attempts[len(attempts)-1]
		return w.newAttempt(last.GetNonce(), last.GetFeeCapWei()+1)
	}
	for d := range w.view().Deposits(nil) {
		if !isPending(d) {
			continue
		}
		if a := higher(d.GetAttempts()); w.accepts(&fsmpb.ReplaceDeposit{Pubkey: d.GetPubkey(), Attempt: a}) {
			w.reach("replacement")
			w.send(a, w.view().Key(d.GetPubkey()))
		}
	}
	for s := range w.view().OpenStakeChanges() {
		if a := higher(s.GetAttempts()); w.accepts(&fsmpb.SignStakeChange{Id: s.GetId(), Attempt: a}) {
			w.send(a, nil)
		}
	}
}

func (w *world) topUp() {
	id := w.newID()
	a := w.newAttempt(w.account().GetNextNonce(), 1)
	if w.accepts(topUp(id, pick(w, w.keys(w.isInService)).GetPubkey(), 1e9)) {
		w.r.ok(&fsmpb.SignStakeChange{Id: id, Attempt: a})
		w.forbid(w.stopped, stopForgotten, "a top-up")
		w.send(a, nil)
	}
}

// lead is a pass of the leader's deposit controller.
func (w *world) lead() {
	w.observe()
	a := w.account()
	switch {
	case w.view().RestoreOpen():
		w.settleAndSearch()
	case a.GetNextNonce() < w.nextNonce():
		w.try(&fsmpb.StopAccount{
			ChainId: 1,
			Account: a.GetAddress(),
			Stop:    &fsmpb.Stop{Reason: "a stranger", Nonce: w.nextNonce()},
		})
	default:
		w.lookUpImports()
		w.generate()
		w.signDeposits()
	}
	w.stopped = w.stopped || w.view().StopOf(w.account()) != nil
}

// included returns the transaction that took the nonce of the attempts, or nil if the nonce is
// unused.
func (w *world) included(attempts []*fsmpb.Attempt) *transaction {
	if len(attempts) == 0 || attempts[0].GetNonce() >= w.nextNonce() {
		return nil
	}
	return w.chain[attempts[0].GetNonce()-firstNonce]
}

func (w *world) observe() {
	for d := range w.view().Deposits(nil) {
		tx := w.included(d.GetAttempts())
		if tx == nil || !isOpenDeposit(d) {
			continue
		}
		first := w.r.observation(lost, d.GetPubkey())
		first.ForeignTransaction = true
		if hasAttempt(d.GetAttempts(), tx.hash) {
			first.Kind = mined
			first.TxHash = tx.hash
		}
		w.try(&fsmpb.ObserveDeposits{Observations: []*fsmpb.Observation{first, w.r.observation(final, d.GetPubkey())}})
	}
	for s := range w.view().OpenStakeChanges() {
		if tx := w.included(s.GetAttempts()); tx != nil {
			w.try(&fsmpb.FinishStakeChange{
				Id:     s.GetId(),
				From:   s.GetState(),
				To:     fsmpb.StakeChange_STATE_FINAL,
				TxHash: tx.hash,
			})
		}
	}
}

func (w *world) lookUpImports() {
	for _, k := range w.keys(lacksDeposit) {
		c := &fsmpb.ObserveImports{Deposited: [][]byte{k.GetPubkey()}}
		if w.unfunded[string(k.GetPubkey())] {
			c = &fsmpb.ObserveImports{Missing: c.GetDeposited()}
		}
		w.try(c)
	}
}

// settleAndSearch learns the next nonce once no transaction is pending, and then searches for paid
// keys. Any search is bounded, and this one ends soon after the next index.
func (w *world) settleAndSearch() {
	if slices.ContainsFunc(w.mempool, func(tx *transaction) bool { return !tx.hidden && tx.nonce == w.nextNonce() }) {
		return
	}
	if !w.accepts(&fsmpb.SettleAccount{ChainId: 1, Account: w.account().GetAddress(), NextNonce: w.nextNonce()}) {
		return
	}
	c := search(0, w.view().Meta().GetNextIndex()+100, true)
	for _, tx := range w.chain {
		if tx.key != nil && tx.key.GetIndex() < c.GetSearch().GetNextIndex() {
			f := foundKey(tx.key.GetIndex())
			f.Stake.TxHash = tx.hash
			c.Found = append(c.Found, f)
		}
	}
	slices.SortFunc(c.GetFound(), func(a, b *fsmpb.FoundKey) int { return cmp.Compare(a.GetIndex(), b.GetIndex()) })
	w.try(c)
}

func (w *world) generate() {
	next := w.view().Meta().GetNextIndex()
	n := uint64(w.view().Shortfall() + w.view().SpareShortfall())
	if n == 0 || !w.accepts(&fsmpb.GenerateKeys{FirstIndex: next, Pubkeys: pubkeys(next, n)}) {
		return
	}
	for index := next; index < next+n; index++ {
		w.forbid(w.generated[index], numberReused, "index %d", index)
		w.generated[index] = true
	}
}

func (w *world) signDeposits() {
	for _, key := range w.r.toSign() {
		if w.isPaid(key) { // The leader looks for a DepositEvent first.
			continue
		}
		before := w.view()
		s := signedFor(before, 0, key)
		s.Attempt = w.newAttempt(w.account().GetNextNonce(), 1)
		deposits := []*fsmpb.SignedDeposit{s}
		if !w.accepts(&fsmpb.SignDeposits{ChainId: 1, Account: w.account().GetAddress(), Deposits: deposits}) {
			continue
		}
		k := before.Key(key)
		w.reach("deposit")
		w.forbid(w.stopped, stopForgotten, "a deposit")
		undecided := func(k *fsmpb.Key) bool {
			return k.GetAdopted() != nil && !k.GetReturned() && IsQuarantinedSinceImport(k) && k.GetProof() == nil
		}
		w.forbid(w.level >= ReturnLevel && len(w.keys(undecided)) > 0, paidBesideAdopted, "pool %s", before.PoolOf(k))
		w.forbid(isUnpaid(before.Deposit(key)) && !w.needsKey(before, before.PoolOf(k), w.isIdle),
			needlessDeposit, "pool %s", before.PoolOf(k))
		if isUnpaid(before.Deposit(key)) {
			w.checkWanted(before, before.PoolOf(k), s)
			w.checkDemand(before, k)
		} else if manifest := w.manifests[before.PoolOf(k)]; manifest != nil {
			w.forbid(!bytes.Equal(s.GetCredentials(), CredentialsOf(manifest)), canceledPaid, "pool %s",
				before.PoolOf(k))
		}
		w.paidFor[string(key)] = before.PoolOf(k)
		w.send(s.GetAttempt(), k)
	}
}

func (w *world) isIdle(k *fsmpb.Key) bool { return w.idle[string(k.GetPubkey())] }

// needsKey reports whether a pool would still lack a key if the operator had already ended the
// quarantine of all awaited keys.
func (w *world) needsKey(v *View, pool string, awaited func(*fsmpb.Key) bool) bool {
	lacking := int(v.Pool(pool).GetSettings().GetSharedKeys())
	if pool == DefaultPool {
		lacking = v.Spares().Wanted
	}
	for r := range v.Requests() {
		if v.PoolName(r.GetPool()) == pool {
			lacking += int(r.GetWant())
		}
	}
	for k := range v.Keys(nil) {
		inPool := v.PoolOf(k) == pool || (IsUnplaced(k) && w.paidFor[string(k.GetPubkey())] == pool)
		available := k.GetState() == stateFree || k.GetState() == stateShared || awaited(k)
		if inPool && available {
			lacking--
		}
	}
	return lacking > 0
}

func (w *world) resumeDeposits() {
	w.review()
	a := w.account()
	w.try(&fsmpb.ResumeDeposits{ChainId: 1, Account: a.GetAddress(), Nonce: w.view().StopOf(a).GetNonce()})
	w.try(&fsmpb.AdvanceNonce{ChainId: 1, Account: a.GetAddress(), From: a.GetNextNonce(), To: a.GetStop().GetNonce()})
	w.stopped = false
}
