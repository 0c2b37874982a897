package fsm

import (
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// checkPool refuses a request for the pool only, if the pool has too few keys. Keys that the
// pod holds or has reserved need no pool.
func (w *entryTxn) checkPool(c *fsmpb.Allocate) *Refusal {
	if !c.GetPoolOnly() {
		return nil
	}
	lacks := w.missingKeys(c.GetPod(), int(c.GetKeys()))
	if lacks <= 0 {
		return nil
	}
	free := 0
	for range rows[*fsmpb.Key](w.txn, tableKeys, indexPool) {
		if free++; free >= lacks {
			return nil
		}
	}
	_, own := dueKeysOf(w.txn, w.allocation(c.GetPod())) // missingKeys has counted them
	if free+unclaimedDueKeys(w.txn, w.meta)-own >= lacks {
		return nil
	}
	return refusePoolShort(podName(c.GetPod()), plural(lacks, "key"), free)
}

// missingKeys is how many keys the pod needs besides those that it, or an earlier UID of its
// name, holds, and those that its request reserves.
func (w *entryTxn) missingKeys(p *fsmpb.Pod, n int) int {
	held, r := w.allocation(p), w.request(p)
	switch {
	case r.GetPod().GetUid() == p.GetUid() && int(r.GetKeys()) >= n: // it joins the pending request
		return 0
	case held == nil: // and takes over an earlier UID's request
		return n - len(r.GetReserved())
	case held.GetPod().GetUid() == p.GetUid():
		n -= len(held.GetKeys())
		if !r.GetBlocked() {
			n -= len(r.GetReserved())
		}
		return n
	}
	for _, pubkey := range held.GetKeys() {
		if by := w.key(pubkey).GetReservedBy(); by == "" || by == podName(p) {
			n--
		}
	}
	return n
}
