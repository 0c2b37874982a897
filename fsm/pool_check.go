package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// checkPools checks three things. Pods have only keys from their own pool. Each deposit has the
// withdrawal credentials and amount that are recorded for its key. The cluster never pays for a key
// whose deposit data it gave to another party.
func (c *invariantChecker) checkPools() {
	txn := c.view.txn
	have := map[uint32]uint64{}
	for k := range c.view.Keys(nil) {
		id := PoolID(k)
		p := c.view.PoolByID(PoolID(k))
		t := c.view.TermsOf(k)
		d := c.view.Deposit(k.GetPubkey())
		retired := k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED
		if !retired {
			have[id]++
		}
		inOfferedRange := IsOfferedIndex(k) && k.GetIndex() >= c.meta.GetNextIndex()
		switch {
		case !retired && id != 0 && !IsUnplaced(k) && (p == nil || p.GetDeleted()),
			k.GetOrigin()&maxTerms != 0 && t == nil,
			k.GetState() == fsmpb.KeyState_KEY_STATE_GENERATED && k.GetOrigin() != 0:
			c.failf("key %x is %v with the origin %x", k.GetPubkey(), k.GetState(), k.GetOrigin())
		case d != nil && (t.GetExternal() || inOfferedRange):
			c.failf("key %x was offered, and has a deposit of the cluster", k.GetPubkey())
		case t != nil && len(d.GetAttempts()) > 0 && !hasTerms(t, d.GetCredentials(), d.GetAmountGwei()):
			c.failf("key %x was paid for with %d gwei to %x, against its record",
				k.GetPubkey(), d.GetAmountGwei(), d.GetCredentials())
		case isUnpaid(d) && (d.GetPool() != id || remainingDeposits(txn, id) < 0):
			c.failf("a deposit for %x is planned for pool %d, which has room for %d",
				k.GetPubkey(), d.GetPool(), remainingDeposits(txn, id))
		case c.isWithOtherPool(k),
			k.GetReservedBy() != "" && (&entryTxn{txn: txn}).requestOf(k).GetPool() != id:
			c.failf("key %x of pool %d is with a pod of another pool", k.GetPubkey(), id)
		}
		c.checkOffered(k)
		c.checkShared(k, p)
	}
	for p := range rowsFrom(txn, tablePools, nil) {
		if have[p.GetId()] > p.GetCounted() {
			c.failf("pool %s has %d keys, and counts %d", p.GetName(), have[p.GetId()], p.GetCounted())
		}
	}
}

// isWithOtherPool reports whether a key and its holder's allocation are in different pools, which
// violates an invariant. Pods with keystores are exempt once the cluster has been restored, because
// a restore can move a key to another pool while a pod still has its keystore.
func (c *invariantChecker) isWithOtherPool(k *fsmpb.Key) bool {
	h := k.GetHolder()
	if h == nil {
		return false
	}
	a := c.view.Allocation(h.GetNamespace(), h.GetName())
	return a.GetPool() != PoolID(k) && (a.GetRemote() || c.meta.GetRestore() == nil)
}
