package fsm

import (
	"bytes"
	"fmt"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

func termsTable() *memdb.TableSchema {
	return table(tableTerms, func(t *fsmpb.DepositTerms) []byte { return poolKey(t.GetId()) }, partial(indexName, nil, termsKey))
}

func termsKey(t *fsmpb.DepositTerms) []byte {
	return fmt.Appendf(nil, "%x %d %t ", t.GetCredentials(), t.GetAmountGwei(), t.GetExternal())
}

// TermsOf returns what the key's deposit must have, nil if the leader's settings decide.
func (v *View) TermsOf(k *fsmpb.Key) *fsmpb.DepositTerms { return termsOf(v.txn, k.GetOrigin()) }

func termsOf(txn *memdb.Txn, origin uint32) *fsmpb.DepositTerms {
	return first[*fsmpb.DepositTerms](txn, tableTerms, poolKey(origin&maxTerms))
}

// CredentialsOf returns the withdrawal credentials of a pool's new keys.
func CredentialsOf(s *fsmpb.PoolSettings) []byte {
	prefix := [rootLength - addressLength]byte{1}
	if s.GetCompounding() {
		prefix[0] = 2
	}
	return append(prefix[:], s.GetWithdrawalAddress()...)
}

// termsID stores terms unless they are known. If it does not refuse, it may have written.
func (w *entryTxn) termsID(credentials []byte, amountGwei uint64, external bool) (uint32, *Refusal) {
	t := &fsmpb.DepositTerms{Credentials: credentials, AmountGwei: amountGwei, External: external}
	if known := firstWith[*fsmpb.DepositTerms](w.txn, tableTerms, indexName, termsKey(t)); known != nil {
		return known.GetId(), nil
	}
	if refusal := w.checkRoomForTerms(1); refusal != nil {
		return 0, refusal
	}
	n, err := w.txn.Len(tableTerms, indexID)
	must(err)
	t.Id = uint32(n) + 1 //nolint:gosec // at most maxTerms
	mustInsert(w.txn, tableTerms, t)
	return t.GetId(), nil
}

// maxTermsOfPool keeps the owner of one pool from using up the terms of all.
const maxTermsOfPool = 1000

// termsOfPool is termsID for the deposit data that a pool's own admin can ask for.
func (w *entryTxn) termsOfPool(id uint32, credentials []byte, amountGwei uint64) (uint32, *Refusal) {
	pool := poolByID(w.txn, id)
	key := termsKey(&fsmpb.DepositTerms{Credentials: credentials, AmountGwei: amountGwei, External: true})
	counts := w.atLevel(SafeguardLevel) && pool != nil && firstWith[*fsmpb.DepositTerms](w.txn, tableTerms, indexName, key) == nil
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

func (w *entryTxn) checkRoomForTerms(more int) *Refusal {
	n, err := w.txn.Len(tableTerms, indexID)
	must(err)
	if n+more > maxTerms {
		return refuseTooManyTerms(maxTerms)
	}
	return nil
}

func hasTerms(t *fsmpb.DepositTerms, credentials []byte, amountGwei uint64) bool {
	return bytes.Equal(t.GetCredentials(), credentials) && t.GetAmountGwei() == amountGwei
}
