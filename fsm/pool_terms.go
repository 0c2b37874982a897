package fsm

import (
	"bytes"
	"fmt"
	"iter"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

func termsKey(t *fsmpb.DepositTerms) []byte {
	return fmt.Appendf(nil, "%x %d %t ", t.GetCredentials(), t.GetAmountGwei(), t.GetExternal())
}

// TermsOf returns the withdrawal credentials and amount that the key's deposit must have, or nil if
// the leader's settings apply.
func (v *View) TermsOf(k *fsmpb.Key) *fsmpb.DepositTerms { return termsOf(v.txn, k.GetOrigin()) }

func termsOf(txn *memdb.Txn, origin uint32) *fsmpb.DepositTerms {
	return rowByID(txn, tableTerms, poolKey(origin&maxTerms))
}

// CredentialsOf returns the withdrawal credentials of a pool's new keys.
func CredentialsOf(s *fsmpb.PoolSettings) []byte {
	prefix := [rootLength - addressLength]byte{1}
	if s.GetCompounding() {
		prefix[0] = 2
	}
	return append(prefix[:], s.GetWithdrawalAddress()...)
}

// correctUnsignedDeposits gives the pool's current terms (withdrawal credentials, amount and payer)
// to its deposits that were never signed. All other deposits keep their terms, even if all their
// transactions were lost: a signed deposit may be public, and anyone can pay it
// (deposit_canceled.go).
func (w poolTxn) correctUnsignedDeposits(p *fsmpb.Pool) {
	for _, d := range collectRows(rows(w.txn, tableDeposits, indexUnpaid, poolKey(p.GetId())...)) {
		if k := w.key(d.GetPubkey()); k.GetOrigin() != originIn(p) {
			k = copyKey(k)
			k.Origin = originIn(p)
			w.putKey(k)
		}
	}
}

// KeysWithFixedTerms iterates over a pool's keys whose deposits are not final, and keep their terms
// even if the pool's settings change.
func (v *View) KeysWithFixedTerms(pool uint32) iter.Seq[*fsmpb.Key] {
	return func(yield func(*fsmpb.Key) bool) {
		for state := fsmpb.DepositState_DEPOSIT_STATE_PLANNED; state < fsmpb.DepositState_DEPOSIT_STATE_FINAL; state++ {
			for d := range v.DepositsIn(state) {
				k := v.Key(d.GetPubkey())
				followsPool := isUnpaid(d) && unsignedDepositsFollowTheirPool.holdsIn(v.Meta())
				if PoolID(k) == pool && !followsPool && !yield(k) {
					return
				}
			}
		}
	}
}

// termsID returns the ID of a combination of withdrawal credentials, amount and payer (external
// means that another party pays). It stores the combination if it is new. A refused command must
// write nothing, so call termsID after all other checks.
func (w poolTxn) termsID(credentials []byte, amountGwei uint64, external bool) (uint32, *Refusal) {
	t := &fsmpb.DepositTerms{Credentials: credentials, AmountGwei: amountGwei, External: external}
	if known := firstWithPrefix(w.txn, tableTerms, indexName, termsKey(t)); known != nil {
		return known.GetId(), nil
	}
	if refusal := w.checkTermsLimit(1); refusal != nil {
		return 0, refusal
	}
	n, err := w.txn.Len(tableTerms.name, indexID)
	must(err)
	t.Id = uint32(n) + 1 //nolint:gosec // at most maxTerms
	mustInsert(w.txn, tableTerms, t)
	return t.GetId(), nil
}

// maxTermsOfPool limits how many combinations of withdrawal credentials and amount one pool can
// add. All pools draw from one range of IDs, and a single pool's owner must not be able to exhaust
// it.
const maxTermsOfPool = 1000

// termsOfPool returns the ID of a combination of withdrawal credentials and amount, for deposits
// that another party pays. It stores the combination if it is new. A pool's admin can choose these
// values, so each pool may add at most [maxTermsOfPool] combinations. The argument id is the pool's
// ID.
func (w poolTxn) termsOfPool(id uint32, credentials []byte, amountGwei uint64) (uint32, *Refusal) {
	pool := poolByID(w.txn, id)
	key := termsKey(&fsmpb.DepositTerms{Credentials: credentials, AmountGwei: amountGwei, External: true})
	limited := w.follows(termsOfPoolsAreLimited) && pool != nil
	counts := limited && firstWithPrefix(w.txn, tableTerms, indexName, key) == nil
	if counts && pool.GetAddedTerms() >= maxTermsOfPool {
		return 0, refuseTooManyPoolTerms(pool.GetName(), maxTermsOfPool)
	}
	terms, refusal := w.termsID(credentials, amountGwei, true)
	if counts && refusal == nil {
		pool = copyPool(pool)
		pool.AddedTerms++
		mustInsert(w.txn, tablePools, pool)
	}
	return terms, refusal
}

func (w poolTxn) checkTermsLimit(more int) *Refusal {
	n, err := w.txn.Len(tableTerms.name, indexID)
	must(err)
	if n+more > maxTerms {
		return refuseTooManyTerms(maxTerms)
	}
	return nil
}

func hasTerms(t *fsmpb.DepositTerms, credentials []byte, amountGwei uint64) bool {
	return bytes.Equal(t.GetCredentials(), credentials) && t.GetAmountGwei() == amountGwei
}
