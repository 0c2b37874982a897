package fsm

import (
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// checkRestore checks that nothing can be assigned, signed or applied before a restore is
// confirmed, and that no key stays marked afterwards.
func (c *checker) checkRestore() {
	open := isRestoreOpen(c.meta)
	for k := range c.view.Keys(nil) {
		c.checkRestoredMark(open, k)
	}
	if !open {
		return
	}
	for r := range c.view.Requests() {
		c.failf("pod %s waits for keys while a restore is open", podName(r.GetPod()))
	}
	for a := range c.view.Allocations() {
		if a.GetState() != fsmpb.AllocationState_ALLOCATION_STATE_RESTING || a.GetLeaseUntilMs() != 0 {
			c.failf("allocation %s is %v while a restore is open, its lease runs until %d ms", podName(a.GetPod()), a.GetState(), a.GetLeaseUntilMs())
		}
	}
	for d := range c.view.Deposits(nil) {
		if isUnpaid(d) {
			c.failf("a deposit for %x is planned while a restore is open", d.GetPubkey())
		}
	}
	for cloud := range c.view.AllClouds() {
		if cloud.GetKey() != nil {
			c.failf("cloud %s/%s has a key while a restore is open", cloud.GetProject(), cloud.GetMetadata().GetName())
		}
	}
}

// checkRestoredMark checks a key's mark of a restore.
func (c *checker) checkRestoredMark(open bool, k *fsmpb.Key) {
	switch s := k.GetState(); {
	case s == fsmpb.KeyState_KEY_STATE_GENERATED, s == fsmpb.KeyState_KEY_STATE_FREE, s == fsmpb.KeyState_KEY_STATE_HELD:
		if open || k.GetRestored() {
			c.failf("key %x is %v, restored: %t, while a restore is open: %t", k.GetPubkey(), s, k.GetRestored(), open)
		}
	case s == fsmpb.KeyState_KEY_STATE_DEPOSITING:
		planned := isPlanned(c.view.Deposit(k.GetPubkey()))
		if open && !k.GetRestored() || !open && k.GetRestored() && planned {
			c.failf("key %x with a deposit on its way, restored: %t, while a restore is open: %t", k.GetPubkey(), k.GetRestored(), open)
		}
	case IsQuarantinedWithoutPod(k):
		c.checkQuarantinedMark(open, k)
	case k.GetRestored():
		c.failf("key %x is %v and marked as restored", k.GetPubkey(), s)
	}
}

// checkQuarantinedMark checks keys in quarantine without an allocation: each was imported, or
// marked by a restore. Marked ones have a proof exactly if the restore is confirmed.
func (c *checker) checkQuarantinedMark(open bool, k *fsmpb.Key) {
	if !k.GetRestored() && !IsFromOutside(k) || k.GetRestored() && open == (k.GetProof() != nil) {
		c.failf("key %x rests in no allocation, restored: %t, by the proof %v, while a restore is open: %t", k.GetPubkey(), k.GetRestored(), k.GetProof(), open)
	}
}
