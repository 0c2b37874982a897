package fsm

import (
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	// NoKeystores means that the key's pool does not allow secrets to leave the cluster.
	NoKeystores Code = "no-keystores"
	// RanElsewhere means that keystores are withheld because a key was used outside the cluster, or
	// may have been used by a pod that a restored backup lacks. An operator has confirmed that this
	// use has stopped, but the waiting period that follows is still running.
	RanElsewhere Code = "ran-elsewhere"
)

// WithholdsKeystores returns why the holder of an allocation gets no keystores now, or nil if it
// gets them.
func (v *View) WithholdsKeystores(a *fsmpb.Allocation) *Refusal {
	return v.gate().refuseKeystores(a)
}

// RefusePausedKeystores returns the refusal for keystores that are withheld because of the pause.
func RefusePausedKeystores(p *fsmpb.Pause) *Refusal {
	if p.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE {
		return refuseKeystoresElsewhere(p.GetTarget().GetName())
	}
	return refuseKeystoresPaused(TargetName(p.GetTarget()))
}

// refuseKeystoresOf returns a refusal if the pool bans keystores, and nil otherwise.
func refuseKeystoresOf(pool *fsmpb.Pool) *Refusal {
	if pool.GetSettings().GetNoKeystores() {
		return refusePoolNoKeystores(pool.GetName())
	}
	return nil
}

// withdrawKeystoreRequests withdraws all pending requests that ask for keystores from the pool.
func (w keyTxn) withdrawKeystoreRequests(pool uint32) {
	for _, r := range collectRows(rowsFrom(w.txn, tableRequests, nil)) {
		if r.GetPool() == pool && !r.GetRemote() {
			w.deleteRequest(r)
		}
	}
}

func (w keyTxn) anyPaused(pubkeys [][]byte) bool {
	return slices.ContainsFunc(pubkeys, func(pubkey []byte) bool { return w.key(pubkey).GetPaused() })
}

// checkKeystoreRequests checks the pending requests for keystores. Such a request must not be in a
// pool that bans keystores, and must not reserve a free key that is paused.
func (c *invariantChecker) checkKeystoreRequests() {
	for r := range c.view.Requests() {
		if r.GetRemote() {
			continue
		}
		if c.view.PoolByID(r.GetPool()).GetSettings().GetNoKeystores() {
			c.failf("pod %s requests keystores of a pool that forbids them", r.GetPod().FullName())
		}
		for _, pubkey := range r.GetReserved() {
			if k := c.view.Key(pubkey); k.GetPaused() && k.GetState() == fsmpb.KeyState_KEY_STATE_FREE {
				c.failf("pod %s requests the keystore of paused key %x", r.GetPod().FullName(), pubkey)
			}
		}
	}
}
