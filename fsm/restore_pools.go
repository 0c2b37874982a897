package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// keepPools adds to a restored state the pools and the offered keys that the discarded state of the same cluster had beyond it.
// Such a pool has lost the keys that were imported or moved into it, so it does not keep its number of shared keys: it would pay for
// them.
func (w *entryTxn) keepPools(old *entryTxn) {
	for _, m := range gather(lowerBound[*fsmpb.PoolPod](w.txn, tablePoolPods, nil)) {
		mustDelete(w.txn, tablePoolPods, m)
	}
	if !w.atLevel(PoolLevel) {
		return
	}
	w.meta.Offers = &fsmpb.Offers{Used: w.meta.GetOffers().GetUsed(), Unknown: true}
	if mine := w.secret(SecretSeed); mine == nil || mine.GetFingerprint() != old.secret(SecretSeed).GetFingerprint() {
		return
	}
	w.meta.Offers.Used = max(w.meta.GetOffers().GetUsed(), old.meta.GetOffers().GetUsed())
	var deleted []string
	for p := range lowerBound[*fsmpb.Pool](old.txn, tablePools, nil) {
		s := proto.CloneOf(p.GetSettings())
		s.SharedKeys = 0
		// Beyond the limits a pool is lost like other changes.
		if poolByName(w.txn, p.GetName()) == nil && w.storePool(p.GetName(), s) == nil && p.GetDeleted() {
			deleted = append(deleted, p.GetName())
		}
	}
	for k := range lowerBound[*fsmpb.Key](old.txn, tableKeys, nil) {
		if IsOfferedIndex(k) {
			w.keepOffered(old, k)
		}
	}
	for _, name := range deleted {
		w.markDeleted(poolByName(w.txn, name))
	}
}

// keepOffered offers a key of the discarded state again, so that its deposit is judged again, unless it was retired: the deposit
// data of a key that another party owns must not be written again.
func (w *entryTxn) keepOffered(old *entryTxn, was *fsmpb.Key) {
	pool := poolByName(w.txn, poolByID(old.txn, PoolID(was)).GetName())
	t := termsOf(old.txn, was.GetOrigin())
	if t != nil && (pool != nil || PoolID(was) == 0) && w.key(was.GetPubkey()) == nil {
		if terms, no := w.termsID(t.GetCredentials(), t.GetAmountGwei(), true); no == nil {
			w.addOffered(was.GetPubkey(), was.GetIndex(), pool.GetId(), terms)
		}
	}
	if k := copyKey(w.key(was.GetPubkey())); k.GetState() == fsmpb.KeyState_KEY_STATE_OFFERED && was.GetRetiredReason() != "" {
		k.Adopted = was.GetAdopted()
		w.retire(newRetirement(), k, was.GetRetiredReason(), was.GetRetiredDetail())
	}
}
