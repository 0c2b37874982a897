package fsm

import "github.com/keysteward/keysteward/fsm/auditaction"

// lowerRequest lowers or withdraws the pod's pending request, so that the cluster does not pay for
// keys that the pod no longer wants. Before [latestRequestCounts], only a shrinking pod could do
// that.
func (w poolTxn) lowerRequest(c keyRequest, heldKeys uint32) {
	switch r := filterByUID(c.GetPod().GetUid(), w.request(c.GetPod())); {
	case r.GetKeys() <= c.GetKeys():
	case heldKeys == c.GetKeys():
		w.keys().withdrawRequest(r)
	default:
		r = copyRequest(r)
		r.Want = c.GetKeys() - heldKeys
		r.Keys = c.GetKeys()
		mustInsert(w.txn, tableRequests, r)
		w.keys().markPoolChanged(r.GetPool())
		w.keys().trimReservations(r)
		w.record(auditaction.AllocationRequest, c.GetPod().FullName(),
			plural(int(c.GetKeys()), "key")+", UID "+c.GetPod().GetUid())
		w.keys().grantIfReady(w.request(c.GetPod()))
		w.keys().assignKeys()
	}
}
