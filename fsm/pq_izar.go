package fsm

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// The Izar fork ends BLS keys. A validator keeps its index, and in the cluster also its BLS public
// key as its name. Once the fork is recorded:
//
//   - No deposit is planned or signed, and no deposit data, top-up or signed exit is allowed.
//   - No free key stands in for a lost one, and a pod does not wait for keys that nobody can buy.
//   - A pod without a validator is empty. Its request and its lease succeed, so that it can start.
//
// The record comes from one beacon node, and can be taken back. So it never withholds a key or a
// signature from a pod.

// Izar returns the fork if it has begun, and otherwise nil.
func (v *View) Izar() *fsmpb.Izar { return v.Meta().GetIzar() }

// IsAfterIzar reports whether the fork has begun.
func (v *View) IsAfterIzar() bool { return v.Izar() != nil }

func (w pqTxn) isAfterIzar() bool { return w.meta.GetIzar() != nil }

func (w pqTxn) observeIzar(c *fsmpb.ObserveIzar) Result {
	if proto.Equal(c.GetIzar(), w.meta.GetIzar()) {
		return Result{}
	}
	w.meta.Izar = c.GetIzar()
	mustInsert(w.txn, tableMeta, copyMeta(w.meta)) // The limits of pools read the stored row.
	if w.isAfterIzar() {
		w.record(auditaction.IzarBegin, "", fmt.Sprintf("epoch %d", c.GetIzar().GetEpoch()))
	} else {
		w.record(auditaction.IzarRevoke, "", "")
	}
	w.keys().replanAllDeposits()
	return Result{}
}

// refuseAfterIzar returns the refusal if the fork has begun, and otherwise nil.
func (w pqTxn) refuseAfterIzar(refusal func() *Refusal) *Refusal {
	if w.isAfterIzar() {
		return refusal()
	}
	return nil
}

// RefuseIzarExit is the refusal of every signed exit from the fork on.
func RefuseIzarExit() *Refusal { return refuseIzarExit() }

// observeIzarKey stores the key that the chain shows for a validator, which may be nil.
func (w pqTxn) observeIzarKey(pubkey []byte, key *fsmpb.PQRequest) {
	if !proto.Equal(key, w.view().PQValidator(pubkey).GetIzarKey()) {
		row := w.mutableValidator(pubkey)
		row.IzarKey = key
		mustInsert(w.txn, tablePQValidators, row)
	}
}

// IsEmptyPod reports whether the pod with this UID has no validator left after Izar.
func (v *View) IsEmptyPod(p *fsmpb.Pod) bool {
	e := rowByID(v.txn, tableEmptyPods, podKey(p.GetNamespace(), p.GetName()))
	return e != nil && e.GetPod().GetUid() == p.GetUid()
}

// markEmpty is for a pod whose request has got no key, or whose last validators the fork has ended.
func (w pqTxn) markEmpty(p *fsmpb.Pod) {
	if w.isAfterIzar() && filterByUID(p.GetUid(), w.allocation(p)) == nil {
		mustInsert(w.txn, tableEmptyPods, &fsmpb.EmptyPod{Pod: p})
	}
}

// endEmptiness runs whenever a pod of this name gets keys.
func (w pqTxn) endEmptiness(p *fsmpb.Pod) {
	if e := rowByID(w.txn, tableEmptyPods, podKey(p.GetNamespace(), p.GetName())); e != nil {
		mustDelete(w.txn, tableEmptyPods, e)
	}
}

// checkEmptyPods checks that no pod renews a lease as an empty one while it has keys.
func (c *invariantChecker) checkEmptyPods() {
	for e := range rowsFrom(c.view.txn, tableEmptyPods, nil) {
		p := e.GetPod()
		a := filterByUID(p.GetUid(), c.view.Allocation(p.GetNamespace(), p.GetName()))
		if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD {
			c.failf("pod %s is empty, but holds keys", p.FullName())
		}
	}
}
