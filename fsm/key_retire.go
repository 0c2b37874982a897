package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These are the reasons for which a key is retired.
const (
	RetiredExited    = "exited"
	RetiredSlashed   = "slashed"
	RetiredWithdrawn = "withdrawn"
	// RetiredConsolidated means that the Izar fork has moved the validator's stake to another.
	RetiredConsolidated = "consolidated"
	// RetiredUnregistered means that the Izar fork has exited the validator, which had neither a
	// post-quantum key nor a consolidation that took effect.
	RetiredUnregistered = "unregistered"
	// RetiredForeign means that a third party made the deposit, perhaps with its own withdrawal
	// address.
	RetiredForeign = "foreign"
	// RetiredRestored means that the key's deposit transaction was restored from a backup and can
	// no longer be included. Another deposit may have been signed after the backup, so signing a
	// new one could pay twice.
	RetiredRestored = "restored"
	// RetiredCanceled means that the key's deposit transaction can no longer be included, and that
	// the withdrawal credentials, the amount or the payer have changed since it was signed.
	RetiredCanceled = "canceled"
	// RetiredOperator means that an operator decided to retire the key.
	RetiredOperator = "operator"
	// RetiredExported means that the key was exported and signs outside the cluster.
	RetiredExported = "exported"
)

// IsEndingReason reports whether a key is retired for this reason when its validator has ended.
func IsEndingReason(reason string) bool {
	return reason == RetiredExited || reason == RetiredSlashed || reason == RetiredWithdrawn || IsIzarReason(reason)
}

// IsIzarReason reports whether only the Izar fork retires keys for this reason.
func IsIzarReason(reason string) bool {
	return reason == RetiredConsolidated || reason == RetiredUnregistered
}

// retireKeys takes keys out of use. A held key leaves its allocation. A reserved key leaves its
// request, which then gets another key. A signed deposit continues, and an unsigned one is dropped.
// Keys that are already retired do not change, so repeating the command is safe.
func (w keyTxn) retireKeys(c *fsmpb.RetireKeys) Result {
	if refusal := w.checkRetirement(c); refusal != nil {
		return Result{Refusal: refusal}
	}
	retired := newRetirement()
	for _, pubkey := range c.GetPubkeys() {
		if c.GetReason() == RetiredForeign {
			w.stopAfterFrontRun(pubkey, c.GetDetail())
		}
		was := w.key(pubkey)
		w.retire(retired, was, c.GetReason(), c.GetDetail())
		if w.key(pubkey).GetRetiredReason() == RetiredOperator {
			w.restores().endCarriedPause(pubkey)
		}
		w.rememberKeystore(w.key(pubkey), was.GetHolder())
	}
	w.detachRetiredKeys(retired)
	if IsIzarReason(c.GetReason()) {
		for _, p := range retired.holders {
			w.pq().markEmpty(p)
		}
	}
	w.placeGenesisKeys(c.GetPubkeys())
	w.assignKeys()
	return Result{}
}

// placeGenesisKeys moves genesis validators to the default pool if an operator retires them before
// she has chosen their pool. No pool has paid for them, and they usually belong to another team
// that shares the mnemonic.
func (w keyTxn) placeGenesisKeys(pubkeys [][]byte) {
	if !w.follows(retiredGenesisKeysNeedNoPool) {
		return
	}
	for _, pubkey := range pubkeys {
		k := w.key(pubkey)
		atGenesis := k.GetAdopted() != nil && k.GetAdopted().GetBlockNumber() == 0 && !IsOfferedIndex(k)
		if atGenesis && IsUnplaced(k) && k.GetRetiredReason() == RetiredOperator {
			w.pools().move([]*fsmpb.Key{k}, nil, nil)
		}
	}
}

// checkRetirement refuses unknown reasons and unknown keys. It also refuses an operator's
// retirement of a key in use, unless the command is forced.
func (w keyTxn) checkRetirement(c *fsmpb.RetireKeys) *Refusal {
	frontRun := c.GetReason() == RetiredForeign && w.follows(frontRunKeysAreRetired)
	canceled := c.GetReason() == RetiredCanceled && w.follows(newNoncesPayPresentTerms)
	alwaysValid := []string{RetiredExited, RetiredSlashed, RetiredWithdrawn, RetiredOperator}
	byIzar := IsIzarReason(c.GetReason()) && w.follows(izarRetiresKeys)
	if !frontRun && !canceled && !byIzar && !slices.Contains(alwaysValid, c.GetReason()) {
		return refuseRetireReasonInvalid(truncate(c.GetReason()))
	}
	for _, pubkey := range c.GetPubkeys() {
		k := w.key(pubkey)
		if k == nil {
			return refuseKeyUnknown(hexName(pubkey))
		}
		if canceled && !isLost(w.deposit(pubkey)) {
			return refuseDepositNotPlanned(pubkey)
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

// refuseInUse returns a refusal if the key may still sign or has a signed deposit that is not
// final, and nil otherwise.
func (w keyTxn) refuseInUse(k *fsmpb.Key) *Refusal {
	switch k.GetState() {
	case fsmpb.KeyState_KEY_STATE_HELD:
		return refuseKeyHeld(hexName(k.GetPubkey()), k.GetHolder().FullName())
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

// retirement collects the keys that one command retires, and the pods whose requests or allocations
// still list those keys. The pods are kept in slices, in the order of the command's keys, so that
// every node updates them in the same order.
type retirement struct {
	// removed is the set of the retired public keys.
	removed  map[string]bool
	requests []*fsmpb.Pod
	holders  []*fsmpb.Pod
	// keys has the rows from before the retirement.
	keys []*fsmpb.Key
}

func newRetirement() *retirement { return &retirement{removed: make(map[string]bool)} }

func (g *retirement) add(was *fsmpb.Key) {
	g.removed[string(was.GetPubkey())] = true
	g.keys = append(g.keys, was)
	if p := reserverOf(was); p != nil {
		g.requests = addPod(g.requests, p)
	}
	if p := was.GetHolder(); p != nil {
		g.holders = addPod(g.holders, p)
	}
}

// addPod adds a pod if its name is not listed yet.
func addPod(list []*fsmpb.Pod, p *fsmpb.Pod) []*fsmpb.Pod {
	if slices.ContainsFunc(list, func(q *fsmpb.Pod) bool { return q.FullName() == p.FullName() }) {
		return list
	}
	return append(list, p)
}

// retire takes a key out of use and adds it to g. Every retirement goes through this function. If
// the key may be in a request or an allocation, the caller must pass g to
// [keyTxn.detachRetiredKeys] afterwards.
func (w keyTxn) retire(g *retirement, was *fsmpb.Key, reason, detail string) {
	if was.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED {
		return
	}
	g.add(was)
	if d := w.deposit(was.GetPubkey()); d != nil && isUnpaid(d) {
		w.deleteDeposit(d)
	}
	if reason == RetiredCanceled {
		// The key was never paid for, so its pool may pay for another key.
		w.pools().addToPoolCount(PoolID(was), -1)
	}
	k := copyKey(was)
	k.State = fsmpb.KeyState_KEY_STATE_RETIRED
	k.Holder = nil
	k.ReservedBy = ""
	// Retirement ends any quarantine.
	k.Proof = nil
	k.FreeAtMs = 0
	k.Restored = false
	k.DepositCheck = fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED
	k.RetiredDetail = truncate(detail)
	k.RetiredReason = reason
	w.putKey(k)
	w.recordRetirement(was, k)
}

// recordRetirement writes the audit record of a retirement. The record includes the key's last
// holder, because its validator client may still be running.
func (w keyTxn) recordRetirement(was, k *fsmpb.Key) {
	detail := audit.Retirement{Reason: k.GetRetiredReason(), Text: k.GetRetiredDetail()}
	if h := was.GetHolder(); h != nil {
		detail.Holder = &audit.Pod{Namespace: h.GetNamespace(), Name: h.GetName(), UID: h.GetUid()}
	}
	if IsIzarReason(k.GetRetiredReason()) {
		// The fork ends so many validators that their records would displace all others.
		w.recordKey(auditaction.KeyRetire, k.GetPubkey(), detail.String())
		return
	}
	w.record(auditaction.KeyRetire, hexName(k.GetPubkey()), detail.String())
}

// detachRetiredKeys removes retired keys from the requests and allocations that list them.
func (w keyTxn) detachRetiredKeys(g *retirement) {
	losses := w.lossesWithoutHolder(g.keys)
	for _, p := range g.requests {
		w.removeFromRequest(p, g.removed)
	}
	var ended []*fsmpb.Allocation
	for _, p := range g.holders {
		a := w.allocation(p)
		removed := w.removeFromAllocation(p, g.removed)
		if w.follows(recordsListKeys) {
			w.recordRemoval(auditaction.AllocationDrop, a, removed)
		}
		// A key that a restore has moved to another pool was counted then.
		w.countLostKeys(a, removed, func(pubkey []byte) bool { return PoolID(w.key(pubkey)) == a.GetPool() })
		if a.GetProof() != nil && w.allocation(p) == nil {
			ended = append(ended, a)
		}
	}
	w.countLosses(losses...)
	for _, a := range ended {
		w.forgetKeystores(a)
	}
}

// removeFromRequest removes retired keys from a request, which then has to reserve others.
func (w keyTxn) removeFromRequest(p *fsmpb.Pod, removed map[string]bool) {
	r := copyRequest(w.request(p))
	r.Reserved = slices.DeleteFunc(r.Reserved, func(pubkey []byte) bool { return removed[string(pubkey)] })
	r.Ready = 0
	for _, pubkey := range r.GetReserved() {
		if w.key(pubkey).GetState() == fsmpb.KeyState_KEY_STATE_FREE {
			r.Ready++
		}
	}
	mustInsert(w.txn, tableRequests, r)
}

// removeFromAllocation removes keys from an allocation and gives the allocation a new fencing
// token. The remaining keys keep their order, and an empty allocation is deleted. If the pod has a
// pending request, that request grows by the removed keys, unless [keyTxn.countLostKeys] then
// lowers it. The result has the removed keys, in the allocation's order.
func (w keyTxn) removeFromAllocation(p *fsmpb.Pod, remove map[string]bool) (removed [][]byte) {
	a := copyAllocation(w.allocation(p))
	if w.follows(retiringRefillsThePod) {
		// Storing the removed keys marks only their own pool as changed. If a restore has moved
		// them, the pod's pool is a different one.
		w.markPoolChanged(a.GetPool())
	}
	a.Keys, removed = takeOut(a.GetKeys(), remove)
	if r := w.request(p); r != nil && !r.GetBlocked() {
		r = copyRequest(r)
		r.Want += count32(removed)
		mustInsert(w.txn, tableRequests, r)
	}
	if len(a.GetKeys()) == 0 {
		mustDelete(w.txn, tableAllocations, a)
		w.unblockRequest(p)
		return removed
	}
	a.Fence = w.nextFence()
	a.SinceWallMs = w.cmd.GetWallMs()
	mustInsert(w.txn, tableAllocations, a)
	return removed
}

// takeOut removes the keys of a set from a list without duplicates, in place.
func takeOut(list [][]byte, set map[string]bool) (kept, removed [][]byte) {
	if len(set) == 1 {
		// An operator's list is retired key by key, and comparing is much faster than hashing.
		for only := range set {
			if i := slices.IndexFunc(list, func(pubkey []byte) bool { return string(pubkey) == only }); i >= 0 {
				removed = [][]byte{list[i]}
				return slices.Delete(list, i, i+1), removed
			}
		}
	}
	kept = slices.DeleteFunc(list, func(pubkey []byte) bool {
		if set[string(pubkey)] {
			removed = append(removed, pubkey)
		}
		return set[string(pubkey)]
	})
	return kept, removed
}

// FrontRun is the prefix of messages about a front-run deposit. It appears in a key's RetiredDetail
// and in the reason for stopping a funding account. A deposit is front-run when a valid deposit
// with other withdrawal credentials is included before it.
const FrontRun = "front-run: "

// RetireFrontRun returns the command that retires a key whose deposit was front-run. If the feature
// level is too low for the reason [RetiredForeign], the command forces the retirement with the
// reason [RetiredOperator].
func (v *View) RetireFrontRun(pubkey []byte, detail string) *fsmpb.Command {
	c := &fsmpb.RetireKeys{Pubkeys: [][]byte{pubkey}, Reason: RetiredForeign, Detail: FrontRun + detail}
	if !frontRunKeysAreRetired.holdsIn(v.Meta()) {
		c.Reason = RetiredOperator
		c.Force = true
	}
	return fsmpb.NewCommand(c)
}

// stopAfterFrontRun stops the account that paid for a key whose deposit was front-run. The attacker
// knew the key's secret before any pod did, and therefore probably has the seed. With the seed, the
// attacker could front-run every further deposit.
func (w keyTxn) stopAfterFrontRun(pubkey []byte, reason string) {
	d := w.deposit(pubkey)
	a := w.deposits().account(d.GetChainId(), d.GetAccount())
	if a != nil && w.key(pubkey).GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
		w.deposits().recordStop(a, reason, a.GetNextNonce())
	}
}

// maxStatus is the maximum length of a validator's status, in bytes.
const maxStatus = 64

// observeValidators stores the beacon chain's data about validators, and pauses a pool after a
// slashing if the pool is configured that way. Unknown public keys are skipped.
func (w keyTxn) observeValidators(c *fsmpb.ObserveValidators) Result {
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
		w.signing().pauseOnSlashing(old, k)
		w.putKey(k)
		w.observeCredentials(k, v.GetCredentials())
		w.pq().observeIzarKey(k.GetPubkey(), v.GetIzarKey())
		w.recordUnorderedExit(old, k)
		w.endSubmittedExit(k)
	}
	return Result{}
}

const indexSlashed = "slashed"

func isSlashedAndInUse(k *fsmpb.Key) bool {
	return strings.HasSuffix(k.GetValidatorStatus(), "_slashed") && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED
}

// SlashedKeys iterates over the keys whose validator is slashed and that are not retired yet.
func (v *View) SlashedKeys() iter.Seq[*fsmpb.Key] {
	return rows(v.txn, tableKeys, indexSlashed)
}
