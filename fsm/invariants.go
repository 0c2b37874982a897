package fsm

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Check reads the whole state and reports every violated invariant. Examples are a key with two
// holders, a held key outside its holder's allocation, a nonce with two deposits, and wrong counts.
func (v *View) Check() error {
	c := &invariantChecker{
		view: v, meta: v.Meta(), owner: make(map[string]string),
		reserver: make(map[string]string), nonces: make(map[string][]byte),
	}
	c.checkAllocations()
	c.checkRequests()
	c.checkKeys()
	c.checkDeposits()
	c.checkStakeChanges()
	c.checkNeedlessDeposits()
	c.checkSpares()
	c.checkPools()
	c.checkAccounts()
	c.checkSearch()
	c.checkCiphertexts()
	c.checkAudit()
	c.checkTokens()
	c.checkSuspensions()
	c.checkObjects()
	c.checkRestore()
	c.checkStaging()
	c.checkPauses()
	c.checkAssumedSources()
	c.checkKeystoreRequests()
	c.checkCountedExits()
	c.checkSubmittedExits()
	c.checkErasures()
	c.checkLostKeys()
	c.checkFormerKeys()
	c.checkPQKeys()
	c.checkEmptyPods()
	return errors.Join(c.violations...)
}

// invariantChecker examines one view of the state, and collects the invariants that it violates.
type invariantChecker struct {
	view *View
	meta *fsmpb.Meta
	// owner maps a public key to the allocation that lists it.
	owner map[string]string
	// reserver maps a public key to the request that lists it.
	reserver map[string]string
	// nonces maps an account and a nonce to the public key for which the nonce was used.
	nonces     map[string][]byte
	violations []error
}

func (c *invariantChecker) failf(format string, args ...any) {
	c.violations = append(c.violations, fmt.Errorf(format, args...))
}

func (c *invariantChecker) checkAllocations() {
	for a := range c.view.Allocations() {
		name := a.GetPod().FullName()
		if a.GetFence() == 0 || a.GetFence() > c.meta.GetFence() {
			c.failf("allocation %s has fence %d of %d", name, a.GetFence(), c.meta.GetFence())
		}
		if len(a.GetKeys()) == 0 {
			c.failf("allocation %s is empty", name)
		}
		want := fsmpb.KeyState_KEY_STATE_HELD
		if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING {
			want = fsmpb.KeyState_KEY_STATE_RESTING
		}
		for _, pubkey := range a.GetKeys() {
			if other, ok := c.owner[string(pubkey)]; ok {
				c.failf("key %x is in the allocations %s and %s", pubkey, other, name)
			}
			c.owner[string(pubkey)] = name
			if a.GetRemote() && c.view.SigningHistory(pubkey) == nil {
				c.failf("key %x of allocation %s has no signing history", pubkey, name)
			}
			k := c.view.Key(pubkey)
			sameHolder := k.GetHolder().GetUid() == a.GetPod().GetUid() && k.GetHolder().FullName() == name
			if k.GetState() != want || !sameHolder {
				c.failf("key %x of allocation %s (%v) is %v of %v",
					pubkey, name, a.GetState(), k.GetState(), k.GetHolder())
			}
		}
	}
}

func (c *invariantChecker) checkRequests() {
	for r := range c.view.Requests() {
		name := r.GetPod().FullName()
		if count32(r.GetReserved()) > r.GetWant() || r.GetWant() > r.GetKeys() {
			c.failf("request %s reserves %d of %d of %d keys", name, len(r.GetReserved()), r.GetWant(), r.GetKeys())
		}
		if ready := c.checkReserved(name, r); ready != r.GetReady() {
			c.failf("request %s counts %d ready keys, there are %d", name, r.GetReady(), ready)
		}
		if !r.GetBlocked() && r.GetReady() >= r.GetWant() {
			c.failf("request %s is ready and was not granted", name)
		}
		a := c.view.Allocation(r.GetPod().GetNamespace(), r.GetPod().GetName())
		heldByOtherUID := a != nil && a.GetPod().GetUid() != r.GetPod().GetUid()
		if r.GetBlocked() != heldByOtherUID {
			c.failf("request %s of UID %s is blocked: %t, beside an allocation of UID %q",
				name, r.GetPod().GetUid(), r.GetBlocked(), a.GetPod().GetUid())
		}
	}
	w := &entryTxn{txn: c.view.txn, meta: c.meta}
	for _, pool := range poolsNeedingKeys(w.txn) {
		var k *fsmpb.Key
		if unreservedDemand(w.txn, pool) > 0 {
			k = w.keys().firstPaidKey(pool)
		}
		if k == nil && c.view.shortfallOf(pool) > 0 {
			k = lowestRow(w.txn, tableKeys, indexGenerated)
		}
		if k == nil && unreservedDemand(w.txn, pool) > coveringKeys(w.txn, c.meta, pool, math.MaxInt) {
			k = w.keys().firstAvailable(pool)
		}
		if k != nil {
			c.failf("requests lack keys while key %x is to be had", k.GetPubkey())
		}
	}
}

// checkReserved checks the keys that are reserved for a pod's pending request. It returns how many
// of them are ready to be assigned, which means that they are in the state FREE.
func (c *invariantChecker) checkReserved(name string, r *fsmpb.Request) uint32 {
	ready := uint32(0)
	for _, pubkey := range r.GetReserved() {
		if other, ok := c.reserver[string(pubkey)]; ok {
			c.failf("key %x is reserved by the requests %s and %s", pubkey, other, name)
		}
		c.reserver[string(pubkey)] = name
		k := c.view.Key(pubkey)
		if k.GetReservedBy() != name {
			c.failf("key %x of request %s is reserved by %q", pubkey, name, k.GetReservedBy())
		}
		if k.GetState() == fsmpb.KeyState_KEY_STATE_FREE {
			ready++
		}
		if k.GetHolder() != nil && !r.GetBlocked() {
			c.failf("key %x of request %s, which is not blocked, is held", pubkey, name)
		}
	}
	return ready
}

func (c *invariantChecker) checkKeys() {
	counts := make([]uint64, len(c.meta.GetKeyCounts()))
	for k := range c.view.Keys(nil) {
		//nolint:makezero // grows to the state
		counts = append(counts, make([]uint64, max(0, int(k.GetState())+1-len(counts)))...)
		counts[k.GetState()]++
		_, owned := c.owner[string(k.GetPubkey())]
		held := k.GetState() == fsmpb.KeyState_KEY_STATE_HELD || k.GetState() == fsmpb.KeyState_KEY_STATE_RESTING
		held = held && !IsQuarantinedWithoutPod(k)
		if held != owned || held != (k.GetHolder() != nil) {
			c.failf("key %x (%v) of %v is in an allocation: %t", k.GetPubkey(), k.GetState(), k.GetHolder(), owned)
		}
		if k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && k.GetProofFence() != k.GetFence() {
			c.failf("key %x is free at fence %d, its last proof is of fence %d",
				k.GetPubkey(), k.GetFence(), k.GetProofFence())
		}
		if name := k.GetReservedBy(); name != c.reserver[string(k.GetPubkey())] {
			c.failf("key %x says that %q reserves it, which does not", k.GetPubkey(), name)
		}
		if retired := k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED; retired != (k.GetRetiredReason() != "") {
			c.failf("key %x is %v for the reason %q", k.GetPubkey(), k.GetState(), k.GetRetiredReason())
		}
		c.checkKeyDeposit(k)
		c.checkImported(k)
	}
	if !slices.Equal(counts, c.meta.GetKeyCounts()) {
		c.failf("keys are counted as %v, there are %v", c.meta.GetKeyCounts(), counts)
	}
}

// checkImported checks the fields that say where a key came from. A key is generated by the
// cluster, imported, or adopted (derived from the seed and found with an existing deposit). Only a
// generated key may have a deposit that the cluster pays.
func (c *invariantChecker) checkImported(k *fsmpb.Key) {
	importedWithIndex := k.GetImported() && k.GetIndex() != 0
	hadSecret := hasCiphertext(k) || (IsErased(k) && c.view.Erasure(k.GetPubkey()) != nil)
	if k.GetImported() != hadSecret || importedWithIndex {
		c.failf("key %x, imported: %t, has index %d and a sealed secret of %d bytes",
			k.GetPubkey(), k.GetImported(), k.GetIndex(), len(k.GetSealed()))
	}
	if k.GetImported() && k.GetAdopted() != nil {
		c.failf("key %x was imported and adopted", k.GetPubkey())
	}
	if !k.GetImported() && !IsOfferedIndex(k) && k.GetIndex() >= c.meta.GetNextIndex() {
		c.failf("key %x has index %d, the next is %d", k.GetPubkey(), k.GetIndex(), c.meta.GetNextIndex())
	}
	if d := c.view.Deposit(k.GetPubkey()); IsImportedOrAdopted(k) && d != nil {
		c.failf("key %x, which was imported or adopted, has a deposit in state %v", k.GetPubkey(), d.GetState())
	}
	c.checkQuarantineSinceImport(k)
}

// checkQuarantineSinceImport checks that an imported or adopted key can leave quarantine only
// through a proof that nobody else signs with it.
func (c *invariantChecker) checkQuarantineSinceImport(k *fsmpb.Key) {
	if IsQuarantinedSinceImport(k) && (k.GetFence() == 0 || k.GetProofFence() != 0 || k.GetReservedBy() != "") {
		c.failf("key %x rests since its import at fence %d, its last proof is of fence %d, reserved by %q",
			k.GetPubkey(), k.GetFence(), k.GetProofFence(), k.GetReservedBy())
	}
	if WaitsForDeposit(k) && !IsQuarantinedWithoutPod(k) {
		c.failf("key %x is %v without a deposit", k.GetPubkey(), k.GetState())
	}
	if WaitsForChain(k) && !IsQuarantinedSinceImport(k) {
		c.failf("key %x is %v, but waits for the chain", k.GetPubkey(), k.GetState())
	}
	waitRuns := quarantineEnds(k) && freeAt(k) > c.meta.GetClusterTimeMs()
	waits := WaitsForDeposit(k) || IsUnplaced(k) || waitRuns
	inUse := k.GetHolder() != nil || k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED
	idleWithWait := k.GetFreeAtMs() != 0 && !inUse && !isExported(k)
	if !waits && (k.GetProof() != nil || idleWithWait) {
		c.failf("key %x (%v) is free at %d ms, it is %d, by the proof %v",
			k.GetPubkey(), k.GetState(), k.GetFreeAtMs(), c.meta.GetClusterTimeMs(), k.GetProof())
	}
}

// checkSearch checks the result of the search for existing deposits of the seed's keys. New keys
// must be derived at a higher index than any key that the search found, so that no key is used
// twice.
func (c *invariantChecker) checkSearch() {
	s := c.meta.GetSeedSearch()
	if s.GetFound() > min(s.GetNextIndex(), c.meta.GetNextIndex()) {
		c.failf("the search found index %d, it has come to %d, the next index is %d",
			s.GetFound()-1, s.GetNextIndex(), c.meta.GetNextIndex())
	}
}

// checkKeyDeposit checks that a key's state fits the state of its deposit. A key can be assigned
// only after its deposit is final. Keys for which the cluster made no deposit itself are exempt
// (see [IsImportedOrAdopted]).
func (c *invariantChecker) checkKeyDeposit(k *fsmpb.Key) {
	d := c.view.Deposit(k.GetPubkey())
	final := d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_FINAL || IsImportedOrAdopted(k)
	switch k.GetState() {
	case fsmpb.KeyState_KEY_STATE_GENERATED, fsmpb.KeyState_KEY_STATE_OFFERED:
		if d != nil || k.GetReservedBy() != "" {
			c.failf("generated key %x has a deposit or a reservation", k.GetPubkey())
		}
	case fsmpb.KeyState_KEY_STATE_DEPOSITING:
		if d == nil || final {
			c.failf("depositing key %x has a deposit in state %v", k.GetPubkey(), d.GetState())
		}
	case fsmpb.KeyState_KEY_STATE_FREE, fsmpb.KeyState_KEY_STATE_HELD,
		fsmpb.KeyState_KEY_STATE_RESTING, fsmpb.KeyState_KEY_STATE_SHARED:
		if !final {
			c.failf("key %x is %v with a deposit in state %v", k.GetPubkey(), k.GetState(), d.GetState())
		}
	case fsmpb.KeyState_KEY_STATE_RETIRED:
		if k.GetReservedBy() != "" || isUnpaid(d) {
			c.failf("retired key %x is reserved by %q, its deposit is in state %v",
				k.GetPubkey(), k.GetReservedBy(), d.GetState())
		}
	case fsmpb.KeyState_KEY_STATE_UNSPECIFIED:
	}
}

func (c *invariantChecker) checkDeposits() {
	counts := make([]uint64, len(c.meta.GetDepositCounts()))
	for d := range c.view.Deposits(nil) {
		counts[d.GetState()]++
		if c.view.Key(d.GetPubkey()) == nil {
			c.failf("a deposit for %x, which is no key", d.GetPubkey())
		}
		c.checkNonces(d)
	}
	if !slices.Equal(counts, c.meta.GetDepositCounts()) {
		c.failf("deposits are counted as %v, there are %v", c.meta.GetDepositCounts(), counts)
	}
}

// checkNeedlessDeposits checks that no request has a planned deposit while it could use an existing
// key that needs no payment.
func (c *invariantChecker) checkNeedlessDeposits() {
	w := &entryTxn{txn: c.view.txn, meta: c.meta}
	pools := []uint32{0}
	for p := range c.view.Pools() {
		pools = append(pools, p.GetId())
	}
	for _, pool := range pools {
		d := w.deposits().firstUnpaidDeposit(pool)
		k := w.keys().firstPaidKey(pool)
		if d != nil && k != nil {
			c.failf("a deposit for %x is planned while key %x needs none and is reserved by nobody",
				d.GetPubkey(), k.GetPubkey())
		} else if n := unclaimedCover(c.view.txn, c.meta, pool, MaxKeysPerPod); d != nil && n > 0 {
			c.failf("a deposit for %x is planned while %d keys that no request needs will be free by time alone",
				d.GetPubkey(), n)
		}
	}
}

// checkAccounts checks that the records of stopped and resumed funding accounts are consistent, and
// that every used nonce is accounted for.
func (c *invariantChecker) checkAccounts() {
	for a := range c.view.Accounts() {
		if a.GetStop() != nil && a.GetStop().GetReason() == "" {
			c.failf("account %x is stopped without a reason", a.GetAddress())
		}
		if n := a.GetResumedNonce(); n != 0 && n <= a.GetNextNonce() {
			c.failf("account %x at nonce %d was resumed for those below %d", a.GetAddress(), a.GetNextNonce(), n)
		}
		c.checkUsedNonces(a)
	}
}

// checkUsedNonces checks that every used nonce belongs to a deposit or a stake change, or is
// recorded as skipped.
func (c *invariantChecker) checkUsedNonces(a *fsmpb.Account) {
	for _, r := range a.GetGivenUp() {
		for nonce := r.GetFirst(); nonce <= r.GetLast(); nonce++ {
			c.claimNonce(nil, a.GetChainId(), a.GetAddress(), nonce)
		}
	}
	for nonce := a.GetFirstNonce(); nonce < a.GetNextNonce(); nonce++ {
		if _, ok := c.nonces[nonceName(a.GetChainId(), a.GetAddress(), nonce)]; !ok {
			c.failf("nonce %d of account %x is used up, and nobody knows for what", nonce, a.GetAddress())
		}
	}
}

// checkNonces checks that all transactions of a signed deposit, including replacements, have the
// same nonce, and that no other deposit uses that nonce. It also checks that the nonces of the
// deposit's earlier, lost transactions are never used again.
func (c *invariantChecker) checkNonces(d *fsmpb.Deposit) {
	attempts := make([]uint64, 0, len(d.GetAttempts()))
	for _, a := range d.GetAttempts() {
		attempts = append(attempts, a.GetNonce())
	}
	attempts = slices.Compact(attempts)
	if signed := !isPlanned(d); signed != (len(attempts) == 1) {
		c.failf("deposit %x is %v with the nonces %v", d.GetPubkey(), d.GetState(), attempts)
	}
	for _, nonce := range attempts {
		c.claimNonce(d.GetPubkey(), d.GetChainId(), d.GetAccount(), nonce)
	}
	for i, l := range d.GetLosses() {
		if i > 0 && sameNonce(l, d.GetLosses()[i-1]) {
			// Claim each nonce only once. Several lost attempts can have the same nonce.
			continue
		}
		c.claimNonce(d.GetPubkey(), l.GetChainId(), l.GetAccount(), l.GetNonce())
	}
}

// checkStakeChanges checks that each stake change has at most one nonce, and that nothing else uses
// that nonce.
func (c *invariantChecker) checkStakeChanges() {
	for s := range c.view.StakeChanges("") {
		attempts := s.GetAttempts()
		if isOpenChange(s) && (s.GetState() == fsmpb.StakeChange_STATE_PENDING) != (len(attempts) > 0) {
			c.failf("stake change %s is %v with %d transactions", s.GetId(), s.GetState(), len(attempts))
		}
		for i, a := range attempts {
			if i == 0 {
				c.claimNonce(s.GetOperation().GetPubkey(), s.GetChainId(), s.GetAccount(), a.GetNonce())
			} else if a.GetNonce() != attempts[0].GetNonce() {
				c.failf("stake change %s has the nonces %d and %d", s.GetId(), attempts[0].GetNonce(), a.GetNonce())
			}
		}
	}
}

func sameNonce(a, b *fsmpb.Loss) bool {
	sameAccount := a.GetChainId() == b.GetChainId() && string(a.GetAccount()) == string(b.GetAccount())
	return sameAccount && a.GetNonce() == b.GetNonce()
}

func (c *invariantChecker) claimNonce(pubkey []byte, chainID uint64, account []byte, nonce uint64) {
	next := c.view.Account(chainID, account).GetNextNonce()
	name := nonceName(chainID, account, nonce)
	if other, ok := c.nonces[name]; ok || nonce >= next {
		c.failf("nonce %d of deposit %x (next %d) belongs to %x too", nonce, pubkey, next, other)
	}
	c.nonces[name] = pubkey
}

func nonceName(chainID uint64, account []byte, nonce uint64) string {
	return string(accountKey(chainID, account)) + string(orderKey(nonce))
}
