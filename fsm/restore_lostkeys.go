package fsm

import (
	"slices"
)

// keepLostKeys makes sure that a restore buys no key that a pod has lost in either state. Either
// state can be the newer one, so each pod gets the higher count, and the fewer keys.
//
// A key that the restore has given back to its pod is not counted. If it has exited, the chain
// reports that again, and the pod then loses it again.
func (w restoreTxn) keepLostKeys(old *entryTxn) {
	for was := range rowsFrom(old.txn, tableLostKeys, nil) {
		pool, exists := w.samePool(old, was.GetPool())
		stillLost := slices.DeleteFunc(slices.Clone(was.GetPubkeys()), func(pubkey []byte) bool {
			k := w.key(pubkey)
			return k.GetHolder() != nil && k.GetHolder().FullName() == was.GetPod().FullName() && PoolID(k) == pool
		})
		givenBack := count32(was.GetPubkeys()) - count32(stillLost)
		if !exists || givenBack >= was.GetCount() {
			continue
		}
		l := withFewerLosses(was, givenBack, stillLost)
		l.Pool = pool
		// The backup may be from after the pod went on with fewer keys.
		l.Left = min(l.GetLeft(), w.view().keysHeldInPool(l.GetPod(), pool))
		w.keys().mergeLostKeys(l)
	}
}
