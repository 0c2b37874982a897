package fsm

import (
	"fmt"
	"slices"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// stateCopy is a deep copy of the state, to find rows that are changed in place.
type stateCopy struct {
	poolOf      map[string]string
	pauses      []string
	keystores   []keystore
	digest      [32]byte
	bare        [32]byte // the digest without the audit log
	substance   [32]byte // digest of the audited state; see auditedState
	meta        *fsmpb.Meta
	keys        map[string]*fsmpb.Key
	requests    map[string]*fsmpb.Request
	allocations map[string]*fsmpb.Allocation
	deposits    map[string]*fsmpb.Deposit
	accounts    map[string]*fsmpb.Account
	seed        *fsmpb.Secret
	tokens      map[string]*fsmpb.Token
	lost        map[string]*fsmpb.LostKeys
}

func copyOfState(v *View) *stateCopy {
	w := &stateCopy{
		digest:      digest(v),
		bare:        digestWithoutAudit(v),
		substance:   auditedState(v),
		keys:        map[string]*fsmpb.Key{},
		requests:    map[string]*fsmpb.Request{},
		allocations: map[string]*fsmpb.Allocation{},
		deposits:    map[string]*fsmpb.Deposit{},
		accounts:    map[string]*fsmpb.Account{},
	}
	w.poolOf = map[string]string{}
	for k := range v.Keys(nil) {
		w.poolOf[string(k.GetPubkey())] = v.PoolOf(k)
	}
	for p := range v.Pauses() {
		w.pauses = append(w.pauses, TargetName(p.GetTarget()))
	}
	w.lost = map[string]*fsmpb.LostKeys{}
	for l := range v.LostKeys() {
		w.lost[l.GetPod().FullName()] = proto.CloneOf(l)
	}
	w.keystores = listedKeystores(v)
	w.seed = proto.CloneOf(v.Secret(SecretSeed))
	w.meta = proto.CloneOf(v.Meta())
	w.tokens = map[string]*fsmpb.Token{}
	for x := range v.Tokens("") {
		w.tokens[x.GetId()] = proto.CloneOf(x)
	}
	for k := range v.Keys(nil) {
		w.keys[string(k.GetPubkey())] = proto.CloneOf(k)
	}
	for r := range v.Requests() {
		w.requests[r.GetPod().FullName()] = proto.CloneOf(r)
	}
	for a := range v.Allocations() {
		w.allocations[a.GetPod().FullName()] = proto.CloneOf(a)
	}
	for d := range v.Deposits(nil) {
		w.deposits[string(d.GetPubkey())] = proto.CloneOf(d)
	}
	for a := range v.Accounts() {
		w.accounts[string(accountKey(a.GetChainId(), a.GetAddress()))] = proto.CloneOf(a)
	}
	return w
}

// holders maps each public key to the pod with UID that holds it.
func (w *stateCopy) holders(t rapid.TB) map[string]string {
	t.Helper()
	by := map[string]string{}
	for name, a := range w.allocations {
		for _, k := range a.GetKeys() {
			require.NotContains(t, by, string(k), "a key in two allocations")
			by[string(k)] = name + "#" + a.GetPod().GetUid()
		}
	}
	return by
}

// planned counts the deposits that are planned for requests, and were never signed.
func (w *stateCopy) planned() int {
	n := 0
	for pubkey, d := range w.deposits {
		neverSigned := d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_PLANNED && len(d.GetLosses()) == 0
		if neverSigned && w.keys[pubkey].GetReservedBy() != "" {
			n++
		}
	}
	return n
}

// due counts the unreserved keys whose quarantine will end without any further action, and the
// imported ones that await an operator, minus the keys that requests still lack. It leaves out the
// keys of the pod named without.
func (w *stateCopy) due(without string) int { return max(0, w.dueLessDemand(without)) }

// dueOrFormer is due with the former keys of pods, which no other pod reserves.
func (w *stateCopy) dueOrFormer(without string) int {
	n := w.dueLessDemand(without)
	for _, k := range w.keys {
		if w.isUnclaimed(k) && w.isFormer(k) {
			n++
		}
	}
	return max(0, n)
}

func (w *stateCopy) isUnclaimed(k *fsmpb.Key) bool {
	return k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && k.GetReservedBy() == "" && !w.isSetAside(k)
}

func (w *stateCopy) isFormer(k *fsmpb.Key) bool {
	return k.GetFormerHolder() != "" && w.meta.GetFeatureLevel() >= ReturnLevel
}

func (w *stateCopy) dueLessDemand(without string) (n int) {
	if w.meta.GetFeatureLevel() < PoolLevel {
		return 0
	}
	for _, k := range w.keys {
		a := w.allocations[k.GetHolder().FullName()]
		confirmed := k.GetProof() != nil && !WaitsForDeposit(k)
		awaited := a == nil && (k.GetImported() || k.GetReturned()) && w.meta.GetFeatureLevel() >= DefaultsLevel &&
			k.GetDepositCheck() != fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING
		ends := confirmed || awaited || a.GetProof() != nil || a.GetLeaseUntilMs() > 0
		quarantined := k.GetState() == fsmpb.KeyState_KEY_STATE_RESTING
		excluded := a != nil && a.GetPod().FullName() == without
		if quarantined && k.GetReservedBy() == "" && ends && !excluded {
			n++
		}
		if k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && k.GetReservedBy() == "" && w.isSetAside(k) {
			n++
		}
	}
	for _, r := range w.requests {
		if !r.GetBlocked() {
			n -= int(r.GetWant()) - len(r.GetReserved())
		}
	}
	return n
}

// isSetAside reports whether requests for keystores must leave a free key alone, because it is
// paused.
func (w *stateCopy) isSetAside(k *fsmpb.Key) bool {
	return w.meta.GetFeatureLevel() >= SafeguardLevel && slices.Contains(w.pauses, "key "+hexName(k.GetPubkey()))
}

// ledger is a simple model of the state machine in plain maps. Each accepted command updates it,
// and the real state is then compared with it.
type ledger struct {
	clock uint64
	pods  map[string]*holding // pod name → what it holds
	// pods whose allocation the last command ended with proof
	ended    map[string]bool
	deposits map[string]*paid  // public key → its deposit, once signed
	nonces   map[string]string // account and nonce → public key
	last     map[string]string // public key → last holder
	// public keys with proof of termination of the last holder
	terminationProven map[string]bool
	// public key → end of the wait after that proof, even if a successor took it earlier
	waits    map[string]uint64
	births   map[string]uint64      // public key → derivation index
	accounts map[string]*accountUse // accounts that were ever stopped
	spares   int                    // wanted spare keys
	retired  map[string]string      // public key → the first reason
	seen     map[string]string      // public key → status of the validator
	// public key → what is known of it since its import or adoption
	imports map[string]*imported
	next    uint64 // next unused index of the seed
	// contract → how far it was searched for deposits of the seed
	searches map[string]*searched
	latest   string                  // the contract that was searched last
	final    *fsmpb.FinalBlock       // the block that every chain must have
	tokens   map[string]*fsmpb.Token // ID → token that was created and not revoked
	lost     map[string]*lostByPod   // pod name → what it has lost
	// formerHolders has the pod that had a key last.
	formerHolders map[string]string
	// returning has the keys whose retirement has ended, until they are usable.
	returning map[string]bool
	// extraKeys has the number of keys that the present command has granted to a pod beyond its
	// request. It is negative if the pod has got fewer.
	extraKeys map[string]int
}

type holding struct {
	uid      string
	state    fsmpb.AllocationState
	proven   bool
	deadline uint64
	expired  bool // ended only by its lease
	remote   bool // its keys are with the remote signer
	watched
}

type paid struct {
	state   fsmpb.DepositState
	hashes  map[string]bool
	nonce   uint64
	account *accountUse
	block   string
	at      uint64 // cluster time
	signs   int
	losses  int // of attempts
	rounds  int // number of times that all attempts were lost
}

func newLedger() *ledger {
	return &ledger{
		pods: map[string]*holding{}, deposits: map[string]*paid{}, nonces: map[string]string{},
		last: map[string]string{}, terminationProven: map[string]bool{}, births: map[string]uint64{},
		accounts: map[string]*accountUse{}, waits: map[string]uint64{},
		retired: map[string]string{}, seen: map[string]string{},
		imports: map[string]*imported{}, searches: map[string]*searched{},
		tokens: map[string]*fsmpb.Token{}, lost: map[string]*lostByPod{},
		formerHolders: map[string]string{}, returning: map[string]bool{}, extraKeys: map[string]int{},
	}
}

// check updates the ledger for one command, and compares the state with it.
func (l *ledger) check(t rapid.TB, before *stateCopy, c *fsmpb.Command, res Result, after *stateCopy) {
	t.Helper()
	c = l.subtractLost(t, c, res, before)
	if res.Refusal != nil {
		require.Equal(t, before.bare, after.bare, "a refusal changed the state: %v", res.Refusal)
		if res.Refusal.Code == PoolShort {
			l.short(t, allocateOf(c), true, before, after)
		}
		return
	}
	if c.GetBeginSession() == nil {
		require.Equal(t, before.meta.GetSession(), c.GetSession(), "accepted from a session that is over")
		require.Equal(t, after.meta.GetAppliedTerm(), c.GetSession(), "accepted from a leader that is none")
	}
	l.ended = map[string]bool{}
	switch {
	case c.GetClearLostKeys() != nil:
		l.clearLost(c.GetClearLostKeys())
	case c.GetTick() != nil:
		l.clock += min(c.GetTick().GetElapsedMs(), 60_000)
		l.endLeases()
	case allocateOf(c) != nil:
		l.allocate(t, allocateOf(c), res, before, after)
		if allocateOf(c).GetPoolOnly() {
			l.short(t, allocateOf(c), false, before, after)
		}
	case c.GetDecideSignatures() != nil:
		l.decideSignatures(t, c.GetDecideSignatures(), res, before)
	case c.GetRelease() != nil:
		l.release(t, c.GetRelease(), before)
	case c.GetObservePods() != nil:
		l.observePods(c.GetObservePods(), before)
	case c.GetRenewLease() != nil:
		l.renewLease(t, c.GetRenewLease(), res)
	case c.GetSignDeposits() != nil:
		l.sign(t, c.GetSignDeposits())
	case c.GetImportKeys() != nil:
		l.importKeys(t, c.GetImportKeys(), res, before)
	case c.GetUnretireKey() != nil:
		l.unretire(t, c.GetUnretireKey(), before)
	case c.GetReseal() != nil:
		l.reseal(c.GetReseal(), before)
	case c.GetConfirmStopped() != nil:
		l.confirmStopped(t, c.GetConfirmStopped(), before)
	case c.GetObserveActivity() != nil:
		l.observeActivity(c.GetObserveActivity(), before)
	case c.GetSetSpareKeys() != nil:
		l.spares = int(c.GetSetSpareKeys().GetKeys())
	case c.GetGenerateKeys() != nil:
		l.next += uint64(len(c.GetGenerateKeys().GetPubkeys()))
	case c.GetAdoptKeys() != nil:
		l.adopt(t, c.GetAdoptKeys(), before)
	case c.GetSeeFinal() != nil:
		l.seeFinal(c.GetSeeFinal().GetBlock())
	case c.GetObserveDeposits() != nil:
		for _, o := range c.GetObserveDeposits().GetObservations() {
			l.observe(o, before)
		}
	case c.GetRetireKeys() != nil:
		l.retire(t, c.GetRetireKeys(), before)
	case c.GetObserveValidators() != nil:
		for _, v := range c.GetObserveValidators().GetValidators() {
			if before.keys[string(v.GetPubkey())] != nil {
				l.seen[string(v.GetPubkey())] = v.GetStatus()
			}
		}
	case c.GetCreateToken() != nil, c.GetRevokeToken() != nil, c.GetExtendTokens() != nil:
		l.token(t, c)
	case c.GetPutObject().GetObject().GetCloud() != nil:
		l.revokeUsers(c.GetPutObject().GetObject().GetCloud(), false)
	case c.GetDeleteObject().GetObject().GetCloud() != nil:
		l.revokeUsers(c.GetDeleteObject().GetObject().GetCloud(), true)
	default:
		l.account(t, c, before)
	}
	l.checkTokens(t, after)
	proven := map[string]uint64{}
	for name, h := range l.pods {
		for _, k := range before.allocations[name].GetKeys() {
			if h.proven && before.allocations[name].GetProof() == nil && l.retired[string(k)] == "" {
				h.deadline = max(h.deadline, l.waits[string(k)])
			}
		}
		proven[name] = h.deadline
		if h.proven && l.clock >= h.deadline {
			l.ended[name] = true
			delete(l.pods, name)
		}
	}
	l.trackPods(t, c, before, after)
	for pubkey, k := range before.keys {
		if name := k.GetHolder().FullName(); l.ended[name] && after.meta.GetFeatureLevel() >= PoolLevel {
			l.waits[pubkey] = proven[name]
		}
		if l.retired[pubkey] != "" {
			delete(l.waits, pubkey)
		}
	}
	require.Equal(t, l.clock, after.meta.GetClusterTimeMs())
	l.checkHolders(t, before, after)
	l.checkAllocations(t, c, before, after)
	l.checkDeposits(t, after)
	l.checkStops(t, after)
	l.checkImports(t, before, after)
	l.checkRetired(t, before, after)
	l.checkLost(t, before, after)
	requireKeystoresFollowTheirPods(t, before, c, after)
	l.checkSpares(t, after)
	checkRequests(t, after)
	checkCounts(t, after)
	l.checkIndexes(t, after)
}

func (l *ledger) allocate(t rapid.TB, c *fsmpb.Allocate, res Result, before, after *stateCopy) {
	t.Helper()
	name := c.GetPod().FullName()
	uid := c.GetPod().GetUid()
	n := c.GetKeys()
	answer, ok := res.Value.(Allocated)
	require.True(t, ok)
	checkLatestRequest(t, c, answer, after)
	if n == 0 {
		return
	}
	if answer.Request == nil {
		require.Equal(t, uid, answer.Allocation.GetPod().GetUid(), "done, but held by another UID")
		require.Equal(t, fsmpb.AllocationState_ALLOCATION_STATE_HELD, answer.Allocation.GetState())
		require.GreaterOrEqual(t, len(answer.Allocation.GetKeys())+int(answer.Lost), int(n), "done with fewer keys")
	} else {
		require.Equal(t, uid, answer.Request.GetPod().GetUid(), "told about the request of another UID")
		require.GreaterOrEqual(t, answer.Request.GetKeys(), n)
	}
	had := before.allocations[name]
	request := before.requests[name]
	mine := had.GetPod().GetUid() == uid
	enough := mine && len(had.GetKeys()) >= int(n)
	joined := request.GetPod().GetUid() == uid && request.GetKeys() >= n
	// Other requests may have counted on the pod's keys and losses, and on its stand-ins.
	grown := after.planned() - before.planned() - int(before.lost[name].GetCount())
	switch {
	case had.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING && before.meta.GetFeatureLevel() >= PoolLevel:
		// The pod takes its quarantined keys back. Requests that waited for them may now need
		// deposits.
	case joined && request.GetKeys() > n && before.meta.GetFeatureLevel() >= DefaultsLevel:
		// Other requests may take the keys whose deposits were dropped.
		require.LessOrEqual(t, grown, 0, "a smaller request planned deposits")
	case (enough || joined) && before.lost[name] != nil && before.meta.GetFeatureLevel() >= ReturnLevel:
		require.LessOrEqual(t, grown, 0, "a repeat planned more deposits than it took stand-ins")
	case enough || joined:
		require.Equal(t, before.meta.GetNextDeposit(), after.meta.GetNextDeposit(), "a repeat planned deposits")
	case had != nil && !mine:
		require.LessOrEqual(t, grown, 0, "deposits were planned for a UID that has to wait for an earlier one")
	case mine:
		require.LessOrEqual(t, grown, int(n)-len(had.GetKeys()))
	default:
		require.LessOrEqual(t, grown, int(n))
	}
	if h := l.pods[name]; h != nil && h.uid == uid && h.state == fsmpb.AllocationState_ALLOCATION_STATE_RESTING {
		*h = holding{
			uid: uid, state: fsmpb.AllocationState_ALLOCATION_STATE_HELD,
			watched: watched{node: h.node, nodeUID: h.nodeUID, kubernetes: h.kubernetes},
		}
	}
}

func (l *ledger) release(t rapid.TB, c *fsmpb.Release, before *stateCopy) {
	t.Helper()
	name := c.GetNamespace() + "/" + c.GetPod()
	h := l.pods[name]
	holds := h != nil && h.uid == c.GetPodUid()
	isListed := slices.ContainsFunc(before.keystores, func(k keystore) bool { return k.pod == releasedPod(c) })
	if !holds && c.GetProof().GetKind() == fsmpb.Proof_KIND_OPERATOR && isListed {
		return
	}
	if h == nil || c.GetFence() == 0 {
		if uid := c.GetPodUid(); uid != "" {
			require.Equal(t, uid, before.requests[name].GetPod().GetUid(), "the request of another UID was withdrawn")
		}
		return
	}
	if uid := c.GetPodUid(); uid != "" {
		require.Equal(t, uid, h.uid, "another UID was released")
	}
	h.state = fsmpb.AllocationState_ALLOCATION_STATE_RESTING
	if (c.GetProof() != nil || h.remote) && !h.proven {
		h.prove(l.clock, c.GetWaitMs())
	}
}

func (l *ledger) sign(t rapid.TB, c *fsmpb.SignDeposits) {
	t.Helper()
	from := l.use(c.GetChainId(), c.GetAccount())
	require.False(t, from.stopped, "signed for an account that is stopped")
	for _, s := range c.GetDeposits() {
		nonce := fmt.Sprintf("%d %x %d", c.GetChainId(), c.GetAccount(), s.GetAttempt().GetNonce())
		require.NotContains(t, l.nonces, nonce, "a nonce was used twice")
		l.nonces[nonce] = string(s.GetPubkey())
		p := l.deposits[string(s.GetPubkey())]
		if p == nil {
			p = &paid{state: fsmpb.DepositState_DEPOSIT_STATE_PLANNED}
			l.deposits[string(s.GetPubkey())] = p
		}
		require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_PLANNED, p.state, "signed twice: two stakes for one key")
		require.Empty(t, l.retired[string(s.GetPubkey())], "signed for a key that is retired")
		p.state = fsmpb.DepositState_DEPOSIT_STATE_SIGNED
		p.hashes = map[string]bool{string(s.GetAttempt().GetTxHash()): true}
		p.nonce = s.GetAttempt().GetNonce()
		p.account = from
		p.at = l.clock
		p.signs++
	}
}

// checkHolders checks that a key changes its holder only after proof of termination.
func (l *ledger) checkHolders(t rapid.TB, before, after *stateCopy) {
	t.Helper()
	was := before.holders(t)
	is := after.holders(t)
	for pubkey, k := range after.keys {
		if index, ok := l.births[pubkey]; ok {
			require.Equal(t, index, k.GetIndex(), "a key changed its derivation index")
		}
		l.births[pubkey] = k.GetIndex()
		if was[pubkey] == is[pubkey] {
			continue
		}
		if was[pubkey] != "" {
			name := before.keys[pubkey].GetHolder().FullName()
			require.True(t, l.ended[name] || l.retired[pubkey] != "", "key %x left %s without proof",
				pubkey, was[pubkey])
			l.terminationProven[pubkey] = true
		}
		if is[pubkey] != "" {
			require.Empty(t, l.retired[pubkey], "a retired key was handed out")
			require.True(t, l.last[pubkey] == "" || l.terminationProven[pubkey], "key %x went from %s to %s",
				pubkey, l.last[pubkey], is[pubkey])
			require.Greater(t, k.GetFence(), before.keys[pubkey].GetFence(), "a new holder at an old fence")
			if l.imports[pubkey] == nil {
				require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_FINAL,
					after.deposits[pubkey].GetState(), "held without a stake")
			}
			l.last[pubkey] = is[pubkey]
			l.terminationProven[pubkey] = false
		}
	}
	require.Len(t, after.keys, len(l.births), "a key was forgotten")
}

// checkAllocations checks that states follow the commands, and that keys are granted together
// and keep their order.
func (l *ledger) checkAllocations(t rapid.TB, c *fsmpb.Command, before, after *stateCopy) {
	t.Helper()
	fences := map[uint64]bool{}
	for name, a := range after.allocations {
		require.False(t, fences[a.GetFence()], "two allocations with one fence")
		fences[a.GetFence()] = true
		uid := a.GetPod().GetUid()
		h := l.pods[name]
		old := before.allocations[name]
		if h == nil {
			h = &holding{uid: uid, state: fsmpb.AllocationState_ALLOCATION_STATE_HELD, remote: a.GetRemote()}
			old = nil
			l.pods[name] = h
		}
		require.Equal(t, h.uid, uid, "allocation %s changed its UID without proof", name)
		require.Equal(t, h.state, a.GetState(), "allocation %s", name)
		require.Equal(t, h.proven, a.GetProof() != nil, "allocation %s", name)
		is := watched{a.GetNode(), a.GetNodeUid(), a.GetKubernetesUid(), a.GetLeaseUntilMs(), a.GetLeaseWaitMs()}
		require.Equal(t, h.watched, is, "allocation %s", name)
		had := l.alive(old)
		require.GreaterOrEqual(t, len(a.GetKeys()), len(had), "keys were taken away")
		for i, k := range had {
			require.Equal(t, k, a.GetKeys()[i], "the order of %s changed", name)
		}
		changed := old == nil || old.GetState() != a.GetState() || len(old.GetKeys()) != len(a.GetKeys())
		require.Equal(t, changed, a.GetFence() != old.GetFence(),
			"the fence of %s went from %d to %d", name, old.GetFence(), a.GetFence())
		require.GreaterOrEqual(t, a.GetFence(), old.GetFence())
		if len(a.GetKeys()) > len(had) {
			want := l.stillWanted(name, before)
			p := allocateOf(c).GetPod()
			keys := allocateOf(c).GetKeys()
			if p != nil && p.FullName() == name {
				// A new UID gets as many keys as it asks for. Below DefaultsLevel, the same UID
				// never gets fewer than before.
				want = max(want, keys)
				newUID := before.requests[name].GetPod().GetUid() != p.GetUid()
				if newUID || after.meta.GetFeatureLevel() >= DefaultsLevel {
					want = keys
				}
			}
			if after.meta.GetFeatureLevel() >= ReturnLevel {
				l.extraKeys[name] = len(a.GetKeys()) - int(want)
			} else {
				require.Len(t, a.GetKeys(), int(want), "%s was not granted whole by %v", name, c)
			}
			require.NotContains(t, after.requests, name)
		}
	}
	for name := range l.pods {
		require.Contains(t, after.allocations, name, "an allocation vanished without proof")
	}
}

func (l *ledger) checkDeposits(t rapid.TB, after *stateCopy) {
	t.Helper()
	for pubkey, d := range after.deposits {
		p := l.deposits[pubkey]
		if p == nil {
			p = &paid{state: fsmpb.DepositState_DEPOSIT_STATE_PLANNED}
		}
		require.Equal(t, p.state, d.GetState(), "deposit %x", pubkey)
		require.Len(t, d.GetLosses(), p.losses)
		require.Equal(t, p.at, d.GetSignedAtMs(), "when it was signed")
		require.LessOrEqual(t, p.signs-p.rounds, 1, "two stakes for one key")
		if d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_PLANNED {
			require.Empty(t, d.GetAttempts())
			continue
		}
		require.Len(t, d.GetAttempts(), len(p.hashes))
		for _, a := range d.GetAttempts() {
			require.True(t, p.hashes[string(a.GetTxHash())])
			require.Equal(t, pubkey, l.nonces[fmt.Sprintf("%d %x %d", d.GetChainId(), d.GetAccount(), a.GetNonce())])
			final := d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_FINAL
			require.Equal(t, final, len(a.GetRaw()) == 0, "the bytes are needed until the deposit is final")
		}
		require.Equal(t, p.block, string(d.GetBlockHash()))
	}
	for pubkey := range l.deposits {
		require.Contains(t, after.deposits, pubkey, "a deposit that was signed was forgotten")
	}
	used := uint64(0)
	for _, a := range after.accounts {
		used += a.GetNextNonce() - 5
	}
	for _, p := range l.accounts {
		used -= p.skipped
	}
	require.Len(t, l.nonces, int(used), "a nonce was used up by something else than logged bytes")
}

func checkRequests(t rapid.TB, after *stateCopy) {
	t.Helper()
	reserved := map[string]string{}
	for name, r := range after.requests {
		require.LessOrEqual(t, len(r.GetReserved()), int(r.GetWant()))
		for _, k := range r.GetReserved() {
			require.NotContains(t, reserved, string(k), "reserved twice")
			reserved[string(k)] = name
		}
	}
	if after.dueOrFormer("") > 0 {
		require.Zero(t, after.planned(), "a deposit is planned while a key will be free by time alone")
	}
	for pubkey, k := range after.keys {
		require.Equal(t, reserved[pubkey], k.GetReservedBy())
		d := after.deposits[pubkey]
		if after.isUnclaimed(k) && !after.isFormer(k) {
			require.Zero(t, after.planned(), "a deposit is planned while the pool has a key")
		}
		if k.GetState() == fsmpb.KeyState_KEY_STATE_DEPOSITING && reserved[pubkey] == "" &&
			d.GetState() != fsmpb.DepositState_DEPOSIT_STATE_PLANNED {
			require.Zero(t, after.planned(), "a deposit is planned while a stake is on its way for nobody")
		}
	}
}
