package shares

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Share tells a pod which keys and settings its validator client should use. It is PoolShare in
// openapi.yaml.
type Share struct {
	ShareVersion   string                `json:"shareVersion"`
	Keys           []validator.PublicKey `json:"keys,omitempty"`
	LoadedVersion  string                `json:"loadedVersion,omitempty"`
	FeeRecipient   string                `json:"feeRecipient,omitempty"`
	GasLimit       uint64                `json:"gasLimit,omitempty"`
	Graffiti       string                `json:"graffiti,omitempty"`
	BuilderConfig  string                `json:"builderConfig,omitempty"`
	Ready          bool                  `json:"ready,omitempty"`
	Reason         string                `json:"reason,omitempty"`
	Covered        bool                  `json:"covered,omitempty"`
	SecondsPerSlot int64                 `json:"secondsPerSlot"`
	SlotsPerEpoch  int64                 `json:"slotsPerEpoch"`
}

// keyChoice caches the leader's latest choice of keys for a pod.
type keyChoice struct {
	at     time.Time
	table  *assignmentTable
	member *fsmpb.PoolPod

	keys    []validator.PublicKey
	version string
	// covered is false while the pod must keep some key until another pod has taken that key over.
	covered bool
	// onlyOwn is true if the pod has only its regular keys: no extra copies for failed pods, no
	// borrowed key and none to hand over.
	onlyOwn bool
	// loadedAt caches a successful check that the validator client has loaded all of these keys. It
	// holds the pod's loadedVersion at the time of the check, so the check is repeated only when
	// that version changes.
	loadedAt string
}

// lendable caches the active key that a pool's pods can borrow to prove that they attest. The key
// is nil if there is none. It is cached for at least one slot, because finding it can take a scan
// of all keys.
type lendable struct {
	key   []byte
	at    time.Time
	table *assignmentTable
}

func (s *Shares) shareOf(pool *fsmpb.Pool) Share {
	share := Share{
		GasLimit:       pool.GetSettings().GetGasLimit(),
		SecondsPerSlot: s.cfg.SecondsPerSlot,
		SlotsPerEpoch:  s.cfg.SlotsPerEpoch,
	}
	share.Graffiti = pool.GetSettings().GetGraffiti()
	share.BuilderConfig = builderConfigOf(fsm.BiddingOf(pool))
	if address := pool.GetSettings().GetFeeRecipient(); len(address) > 0 {
		share.FeeRecipient = validator.FormatAddress([20]byte(address))
	}
	return share
}

func (s *Shares) withoutKeys(pool *fsmpb.Pool, reason string) Share {
	share := s.shareOf(pool)
	share.Covered = true
	share.Reason = reason
	return share
}

// fixedShare answers the report of a pod that has a fixed allocation of keys instead of being in a
// shared pool.
func (s *Shares) fixedShare(view *fsm.View, r *Report) (Share, error) {
	a := view.Allocation(r.Pod.GetNamespace(), r.Pod.GetName())
	isHeld := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
	if a.GetPod().GetUid() != r.Pod.GetUid() || !a.GetRemote() || !isHeld {
		return Share{}, &fsm.Refusal{
			Code: fsm.NotHolder,
			Detail: fmt.Sprintf("the pod with UID %s has no keys with the remote signer: "+
				"run keysteward allocate --remote-signer, or name a shared pool with --pool", r.Pod.GetUid()),
		}
	}
	share := s.shareOf(view.PoolByID(a.GetPool()))
	keys := publicKeys(a.GetKeys())
	share.ShareVersion = versionOf(keys)
	share.LoadedVersion = r.LoadedVersion
	share.Ready = r.State == Up
	share.Covered = true
	if share.ShareVersion != r.ShareVersion {
		share.Keys = keys
	}
	return share, nil
}

func publicKeys(list [][]byte) []validator.PublicKey {
	keys := make([]validator.PublicKey, len(list))
	for i, key := range list {
		keys[i] = validator.PublicKey(key)
	}
	return keys
}

// versionOf returns a hash that identifies a set of keys, regardless of their order.
func versionOf(keys []validator.PublicKey) string {
	sum := uint64(len(keys))
	for i := range keys {
		sum += mix(hash(keys[i][:]))
	}
	return strconv.FormatUint(sum, 16)
}

// turnWait is how long a report waits for its turn on a processor, to choose the pod's keys. It is
// shorter than one second, because after a second the pod's proxy sends the report to another node
// too.
const turnWait = 500 * time.Millisecond

// shareFor returns the pod's share. Choosing its keys takes time in proportion to their number, so
// this work waits behind all signing duties. If it gets no turn within turnWait, the pod keeps its
// current keys until a later report.
func (t *podTracker) shareFor(ctx context.Context, pool *fsmpb.Pool, r *Report) Share {
	share, needsTurn := t.tryShareFor(pool, r, false)
	if !needsTurn {
		return share
	}
	ctx, cancel := context.WithTimeout(ctx, turnWait)
	defer cancel()
	leave, err := t.cfg.AwaitTurn(ctx, r.Pod)
	if err != nil {
		return share
	}
	defer leave()
	share, _ = t.tryShareFor(pool, r, true)
	return share
}

func (t *podTracker) tryShareFor(pool *fsmpb.Pool, r *Report, hasTurn bool) (share Share, needsTurn bool) {
	view := t.session.View()
	m := view.PoolPod(r.Pod)
	table := t.recentTables()[pool.GetId()]
	if m == nil {
		return t.withoutKeys(pool, "the pod has left the pool"), false
	}
	if table == nil {
		return t.withoutKeys(pool, "the pool's keys are not divided among its pods yet"), false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Now()
	p := t.pod(m, now)
	share = t.shareOf(pool)
	share.LoadedVersion = p.loadedVersion
	share.ShareVersion = r.ShareVersion
	// Leave the pod's keys unchanged while its validator client is down. After a leader change,
	// also wait until the pod has reported which keys it has loaded.
	known := p.live && !p.inherited
	stale := known && t.isChoiceStale(view, table, m, p, now)
	needsTurn = stale && table.isCurrentFor(m)
	if needsTurn && hasTurn {
		p.choice = t.chooseKeys(view, table, m, p, now)
		stale = false
	}
	if known && !stale {
		share.ShareVersion = p.choice.version
		share.Covered = p.choice.covered
	}
	if share.ShareVersion != r.ShareVersion {
		share.Keys = p.choice.keys
	}
	share.Reason = t.whyNotReady(view, table, m, p, r.Group)
	share.Ready = share.Reason == ""
	return share, needsTurn
}

// isChoiceStale reports whether the cached choice of keys for a pod (p.choice) is stale. It is
// stale as soon as the pool's assignment table or the pod's record changes. It also expires after
// one slot if the pod has keys beyond its regular ones, or may need to borrow a key.
func (t *podTracker) isChoiceStale(
	view *fsm.View, table *assignmentTable, m *fsmpb.PoolPod, p *podRecord, now time.Time,
) bool {
	choice := &p.choice
	if choice.table != table || choice.member != m {
		return true
	}
	if now.Sub(choice.at) < t.slot {
		return false
	}
	if !choice.onlyOwn {
		return true
	}
	return p.work != fsmpb.PoolPod_WORK_WORKING && t.keyToLend(view, m.GetPool(), table, now) != nil
}

// chooseKeys chooses the keys that a pod's client should load. See "The keys of a pod" in the
// package comment.
func (t *podTracker) chooseKeys(
	view *fsm.View, table *assignmentTable, m *fsmpb.PoolPod, p *podRecord, now time.Time,
) keyChoice {
	id := podIDOf(m.GetPod())
	share := table.shares[id]
	keys := make(map[validator.PublicKey]bool, len(share))
	for _, key := range share[:table.ownCount[id]] {
		keys[validator.PublicKey(key)] = true
	}
	if isReady(m) && p.work != fsmpb.PoolPod_WORK_WORKING {
		lent := t.keyToLend(view, m.GetPool(), table, now)
		if lent != nil && !slices.ContainsFunc(share, func(key []byte) bool { return duty.OfKey(view, key).IsDue() }) {
			keys[validator.PublicKey(lent)] = true
		}
	}
	h := t.newHandover(view, table, m, now)
	choice := keyChoice{at: now, table: table, member: m, covered: true}
	for key, k := range p.keys {
		if k.assigned && !keys[key] && (table.assigns(id, key) || h.mustKeep(key, k)) {
			keys[key] = true
			choice.covered = false
		}
	}
	for _, key := range share[table.ownCount[id]:] {
		if len(keys) < maxKeysOf(m) {
			keys[validator.PublicKey(key)] = true
		}
	}
	p.assign(keys, h.epoch, t.firstProposalEpoch(now))
	choice.keys = slices.AppendSeq(make([]validator.PublicKey, 0, len(keys)), maps.Keys(keys))
	choice.version = versionOf(choice.keys)
	choice.onlyOwn = len(keys) == table.ownCount[id] && len(share) == table.ownCount[id]
	return choice
}

// keyToLend returns the key of an active validator in the pool, or nil if there is none. A pod
// counts as working only after it has attested, so a pod without an active key of its own borrows
// this key.
func (t *podTracker) keyToLend(view *fsm.View, pool uint32, table *assignmentTable, now time.Time) []byte {
	l := t.lendable[pool]
	if table == nil {
		return l.key
	}
	pause := scanPause(len(table.keys))
	// A search that finds nothing reads all keys. So it is repeated only rarely, until a pod's
	// attestation shows that a key is active.
	if l.key == nil && !t.attestedEpochs[poolEpoch{pool, t.epochAt(now)}] {
		pause *= stableCacheFactor
	}
	age := now.Sub(l.at)
	if age >= pause && (l.table != table || age >= t.slot) {
		t.lendable[pool] = lendable{findLendable(view, table.keys, t.epochAt(now)), now, table}
	}
	return t.lendable[pool].key
}

// whyNotReady returns why the pod should fail its Kubernetes readiness probe, or "" if it is ready.
func (t *podTracker) whyNotReady(
	view *fsm.View, table *assignmentTable, m *fsmpb.PoolPod, p *podRecord, group string,
) string {
	switch {
	case !p.live:
		return "the validator client does not answer"
	case !isReady(m):
		return "the pod is leaving"
	case group != "" && !slices.Contains(table.groups, group):
		return fmt.Sprintf("the pool has no group %q: correct --group, or add it to the pool's shared.groups", group)
	case isPodPaused(view, m):
		return "the pod is paused: run keysteward resume"
	case p.work == fsmpb.PoolPod_WORK_FAILED:
		return "no attestation was signed for the validator client in a whole epoch: " +
			"check its beacon node and this proxy's log"
	case p.work == fsmpb.PoolPod_WORK_WORKING:
		return ""
	case t.keyToLend(view, m.GetPool(), table, t.cfg.Now()) != nil:
		return "the validator client has not attested yet; that can take two epochs"
	case p.inherited, p.choice.table == nil, !p.hasLoadedChoice():
		return "the validator client has not loaded its keys yet"
	}
	return ""
}

// findLendable picks a key to lend to a pod, so that the pod can show that it works by attesting
// with that key. The key must be active. A key that has attested recently and is not paused is
// preferred. The result is nil if no key is active.
func findLendable(view *fsm.View, keys [][]byte, present uint64) (found []byte) {
	for _, key := range keys {
		expected := duty.OfKey(view, key)
		if !expected.IsActive() {
			continue
		}
		if expected.IsDue() && duty.AttestedSince(view, key, max(present, 1)-1) {
			return key
		}
		if found == nil || !duty.OfKey(view, found).IsDue() {
			found = key
		}
	}
	return found
}
