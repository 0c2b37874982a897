package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Reasons for retiring keys.
const (
	RetiredExited    = "exited"
	RetiredSlashed   = "slashed"
	RetiredWithdrawn = "withdrawn"
	// RetiredForeign: a third party made the deposit, perhaps with its own withdrawal address.
	RetiredForeign = "foreign"
	// RetiredRestored: the restored deposit is lost, and the lost history may have signed
	// another: repeating it could pay twice.
	RetiredRestored = "restored"
	// RetiredOperator: an operator's decision.
	RetiredOperator = "operator"
	// RetiredExported: the key signs outside the cluster.
	RetiredExported = "exported"
)

// retireKeys takes keys out of use permanently. Its value is nil. Retired keys do not change,
// so a repeat is safe. A held key leaves its allocation; a reserved one leaves its request,
// which gets another. A signed deposit continues, a planned one is dropped.
func (w *entryTxn) retireKeys(c *fsmpb.RetireKeys) Result {
	if refusal := w.checkRetirement(c); refusal != nil {
		return Result{Refusal: refusal}
	}
	g := newRetirement()
	for _, pubkey := range c.GetPubkeys() {
		if c.GetReason() == RetiredForeign {
			w.stopAfterFrontRun(pubkey, c.GetDetail())
		}
		w.retire(g, w.key(pubkey), c.GetReason(), c.GetDetail())
	}
	w.dropRetired(g)
	w.assignKeys()
	return Result{}
}

// checkRetirement refuses an operator's command that affects a key in use, unless it is
// forced.
func (w *entryTxn) checkRetirement(c *fsmpb.RetireKeys) *Refusal {
	frontRun := c.GetReason() == RetiredForeign && w.atLevel(PoolLevel)
	if !frontRun && !slices.Contains([]string{RetiredExited, RetiredSlashed, RetiredWithdrawn, RetiredOperator}, c.GetReason()) {
		return refuseRetireReasonInvalid(truncate(c.GetReason()))
	}
	for _, pubkey := range c.GetPubkeys() {
		k := w.key(pubkey)
		if k == nil {
			return refuseKeyUnknown(hexName(pubkey))
		}
		if c.GetReason() != RetiredOperator || c.GetForce() {
			continue
		}
		if refusal := w.refuseInUse(k); refusal != nil {
			return refusal
		}
	}
	return nil
}

// refuseInUse refuses to retire a key that may still sign, or that is being paid for.
func (w *entryTxn) refuseInUse(k *fsmpb.Key) *Refusal {
	switch k.GetState() {
	case fsmpb.KeyState_KEY_STATE_HELD:
		return refuseKeyHeld(hexName(k.GetPubkey()), podName(k.GetHolder()))
	case fsmpb.KeyState_KEY_STATE_RESTING:
		return refuseKeyInQuarantine(hexName(k.GetPubkey()))
	case fsmpb.KeyState_KEY_STATE_DEPOSITING:
		if !isUnpaid(w.deposit(k.GetPubkey())) {
			return refuseKeyDepositPending(hexName(k.GetPubkey()))
		}
	case fsmpb.KeyState_KEY_STATE_SHARED:
		return refuseKeyShared(hexName(k.GetPubkey()))
	case fsmpb.KeyState_KEY_STATE_UNSPECIFIED, fsmpb.KeyState_KEY_STATE_GENERATED, fsmpb.KeyState_KEY_STATE_OFFERED,
		fsmpb.KeyState_KEY_STATE_FREE, fsmpb.KeyState_KEY_STATE_RETIRED:
	}
	return nil
}

// retirement lists what the retired keys belonged to, in the order of the command, so that
// every node does the same.
type retirement struct {
	gone     map[string]bool // public keys
	requests []*fsmpb.Pod
	holders  []*fsmpb.Pod
}

func newRetirement() *retirement { return &retirement{gone: make(map[string]bool)} }

func (g *retirement) add(was *fsmpb.Key) {
	g.gone[string(was.GetPubkey())] = true
	if p := reserverOf(was); p != nil {
		g.requests = addPod(g.requests, p)
	}
	if p := was.GetHolder(); p != nil {
		g.holders = addPod(g.holders, p)
	}
}

// addPod adds a pod if its name is not listed yet.
func addPod(list []*fsmpb.Pod, p *fsmpb.Pod) []*fsmpb.Pod {
	if slices.ContainsFunc(list, func(q *fsmpb.Pod) bool { return podName(q) == podName(p) }) {
		return list
	}
	return append(list, p)
}

// retire retires one key. No other function does. dropRetired must follow, which removes the
// key from its request and allocation.
func (w *entryTxn) retire(g *retirement, was *fsmpb.Key, reason, detail string) {
	if was.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED {
		return
	}
	g.add(was)
	if d := w.deposit(was.GetPubkey()); d != nil && isUnpaid(d) {
		w.deleteDeposit(d)
	}
	k := copyKey(was)
	k.State = fsmpb.KeyState_KEY_STATE_RETIRED
	k.Holder = nil
	k.ReservedBy = ""
	// of a quarantine that ends now
	k.Proof = nil
	k.FreeAtMs = 0
	k.Restored = false
	k.DepositCheck = fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED
	k.RetiredDetail = truncate(detail)
	k.RetiredReason = reason
	w.putKey(k)
	w.recordRetirement(was, k)
}

// recordRetirement records who had the key: the state no longer does, and its validator may
// still run.
func (w *entryTxn) recordRetirement(was, k *fsmpb.Key) {
	detail := k.GetRetiredReason() + ": " + k.GetRetiredDetail()
	if h := was.GetHolder(); h != nil {
		detail += "; held by " + podName(h) + " with UID " + h.GetUid()
	}
	w.record("key.retire", hexName(k.GetPubkey()), detail)
}

// dropRetired removes retired keys from the requests and allocations that list them.
func (w *entryTxn) dropRetired(g *retirement) {
	for _, p := range g.requests {
		w.dropReserved(p, g.gone)
	}
	for _, p := range g.holders {
		w.dropHeld(p, g.gone)
	}
}

// dropReserved removes retired keys from a request, which needs as many others.
func (w *entryTxn) dropReserved(p *fsmpb.Pod, gone map[string]bool) {
	r := copyRequest(w.request(p))
	r.Reserved = slices.DeleteFunc(r.Reserved, func(pubkey []byte) bool { return gone[string(pubkey)] })
	r.Ready = 0
	for _, pubkey := range r.GetReserved() {
		if w.key(pubkey).GetState() == fsmpb.KeyState_KEY_STATE_FREE {
			r.Ready++
		}
	}
	mustInsert(w.txn, tableRequests, r)
}

// dropHeld removes retired keys from an allocation. The others keep their order and holder,
// under a new fence; an allocation without keys is deleted. A pending request of the pod
// grows, so that it gets all keys that it asked for.
func (w *entryTxn) dropHeld(p *fsmpb.Pod, gone map[string]bool) {
	a := copyAllocation(w.allocation(p))
	had := size(a.GetKeys())
	a.Keys = slices.DeleteFunc(a.Keys, func(pubkey []byte) bool { return gone[string(pubkey)] })
	if r := w.request(p); r != nil && !r.GetBlocked() {
		r = copyRequest(r)
		r.Want += had - size(a.GetKeys())
		mustInsert(w.txn, tableRequests, r)
	}
	if len(a.GetKeys()) == 0 {
		mustDelete(w.txn, tableAllocations, a)
		w.unblock(p)
		return
	}
	a.Fence = w.nextFence()
	a.SinceWallMs = w.cmd.GetWallMs()
	mustInsert(w.txn, tableAllocations, a)
}

// FrontRun begins the detail of a retirement, and the reason of an account's stop, after a valid
// deposit with other withdrawal credentials was included before the cluster's own.
const FrontRun = "front-run: "

// RetireFrontRun returns the command that retires such a key. Older feature levels have no reason
// for it, so there it counts as an operator's.
func (v *View) RetireFrontRun(pubkey []byte, detail string) *fsmpb.Command {
	c := &fsmpb.RetireKeys{Pubkeys: [][]byte{pubkey}, Reason: RetiredForeign, Detail: FrontRun + detail}
	if v.Meta().GetFeatureLevel() < PoolLevel {
		c.Reason = RetiredOperator
		c.Force = true
	}
	return &fsmpb.Command{Body: &fsmpb.Command_RetireKeys{RetireKeys: c}}
}

// stopAfterFrontRun stops the account that paid. The other party had the key's secret before any
// pod, so it probably has the seed, and would take the deposit of each key that replaces this one.
func (w *entryTxn) stopAfterFrontRun(pubkey []byte, reason string) {
	d := w.deposit(pubkey)
	if a := w.account(d.GetChainId(), d.GetAccount()); a != nil && w.key(pubkey).GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
		w.recordStop(a, reason, a.GetNextNonce())
	}
}

// maxStatus is the maximum length of a validator's status, in bytes.
const maxStatus = 64

// observeValidators records the beacon chain's data about validators. Unknown public keys are
// skipped. No other command depends on it.
func (w *entryTxn) observeValidators(c *fsmpb.ObserveValidators) Result {
	for _, v := range c.GetValidators() {
		if len(v.GetStatus()) > maxStatus {
			return Result{Refusal: refuseValidatorStatusInvalid(len(v.GetStatus()))}
		}
	}
	for _, v := range c.GetValidators() {
		old := w.key(v.GetPubkey())
		if old == nil {
			continue
		}
		k := copyKey(old)
		k.ValidatorStatus = v.GetStatus()
		k.ValidatorIndex = v.GetIndex()
		k.EffectiveBalanceGwei = v.GetEffectiveBalanceGwei()
		if k.GetValidatorStatus() == "" {
			k.ValidatorIndex = 0
			k.EffectiveBalanceGwei = 0
		}
		w.pauseOnSlashing(old, k)
		w.putKey(k)
	}
	return Result{}
}

const indexSlashed = "slashed"

func isSlashedAndInUse(k *fsmpb.Key) bool {
	return strings.HasSuffix(k.GetValidatorStatus(), "_slashed") && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED
}

// SlashedKeys iterates over the keys whose validator is slashed, until that is final and they are retired.
func (v *View) SlashedKeys() iter.Seq[*fsmpb.Key] {
	return rows[*fsmpb.Key](v.txn, tableKeys, indexSlashed)
}
