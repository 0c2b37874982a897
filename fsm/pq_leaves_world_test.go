package fsm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// brokenLeafRules each switch off a rule about leaves, which [leafWorld] must notice.
var brokenLeafRules = map[string]brokenRule{
	"leaves follow the slots":  {"pq_leaves.go", "leavesPerSlot*min(slot, maxLeafSlot)", "min(slot, maxLeafSlot)"},
	"a slot is given once":     {"pq_leaves.go", "k) > slot && ", "k) > slot && false && "},
	"holders count on":         {"pq_leaves.go", "g.GetFirstLeaf()+maxSignedPerSlot*slots", "0*slots"},
	"groups are marked":        {"pq_leaves.go", "{Last: uint32(groups - 1)}, ", "{Last: uint32(groups * 0)}, "},
	"bases clear a history":    {"pq_leaves.go", "k.LeafBase = usedEnd(k)", ""},
	"absent keys stay away":    {"pq_leaves.go", "case v.MayLackLeaves(k):", "case false:"},
	"exports commit leaves":    {"pq_move.go", "k.UsedLeaves = w.leavesForExport(old, c.GetLeafTime())", ""},
	"restores keep the grant":  {"restore_pq.go", "k.Grant = discarded.GetGrant()", "k.Grant = nil"},
	"restores keep its age":    {"restore_pq.go", "g.ClusterTimeMs += ", "_ = "},
	"restores keep the leaves": {"restore_pq.go", ", discarded.GetUsedLeaves()", ""},
}

const (
	worldSlotMs    = 100
	worldEpoch     = 32
	worldFirstSlot = 100_000
)

// leafClient is a validator client with one key. Like Lighthouse and Prysm, it counts on from the
// highest leaf of its history. If it follows ERC-8570 instead, it takes the unused leaves of each
// epoch's group.
type leafClient struct {
	history     []*fsmpb.LeafRange
	usesGroups  bool
	signedSlot  uint64
	signedCount int
}

func (c *leafClient) nextLeaf(slot uint64) (leaf uint32, exists bool) {
	if !c.usesGroups {
		return c.history[len(c.history)-1].GetLast() + 1, true
	}
	group := uint32(32768 + 16*(slot/worldEpoch))
	for leaf := group; leaf < group+16; leaf++ {
		if !HasLeaf(c.history, leaf) {
			return leaf, true
		}
	}
	return 0, false
}

// leafWorld has a judge that sees every signature. Its clients sign as fast as the rules assume.
type leafWorld struct {
	t      *testing.T
	r      *replica
	random *rand.Rand
	steps  []string

	slot uint64
	// hasWrongClocks lets the leader's clock be anything, as if pods and beacon nodes confirmed it.
	// Otherwise it is within a slot. The cluster is lost only in histories without such clocks.
	hasWrongClocks bool
	offset         int64
	// groupShare is the part of the clients that follow ERC-8570.
	groupShare float64

	validators [][]byte
	// pods has the clients of each pod, and outside those of exported keys, by the validator.
	pods    map[string]map[string]*leafClient
	outside map[string]*leafClient
	uids    map[string]string
	// stopped has the latest history of each key that has signed outside.
	stopped map[string][]*fsmpb.LeafRange
	signed  map[string]map[uint32]bool

	// Backups from sinceImport on have the latest import, as the manual demands.
	backups     []*View
	sinceImport int
	counts      map[string]int
}

// rareLeafHistories need too many steps in the right order to be drawn.
var rareLeafHistories = []func(*leafWorld){
	func(w *leafWorld) { // A restore follows a clock that was ahead.
		w.tick(100)
		w.offset = 40
		w.startPod("a")
		w.offset = 0
		w.tick(30)
		w.restoreFrom(w.backups[0])
		w.tick(7)
		w.startPod("a")
		w.tick(1)
	},
	func(w *leafWorld) { // A clock is behind after a restore that forgets an export.
		w.exportKey(w.validators[0])
		w.bringKeyBack(w.validators[0], 0, true)
		w.restoreFrom(w.backups[0])
		w.offset = -13
		w.startPod("a")
		w.startPod("b")
		w.tick(1)
	},
	func(w *leafWorld) { // A validator returns without its key, which has skipped leaves.
		w.exportKey(w.validators[0])
		w.bringKeyBack(w.validators[0], 200, false)
		w.startPod("a")
		w.startPod("b")
		w.tick(30)
	},
}

func TestLeavesInAnyHistory(t *testing.T) {
	t.Parallel()
	for _, play := range rareLeafHistories {
		play(newLeafWorld(t, 1))
	}
	counts := map[string]int{}
	for seed := range uint64(240) {
		for kind, n := range playLeaves(t, seed).counts {
			counts[kind] += n
		}
	}
	for _, kind := range []string{"pod", "group", "outside", "wait", "pq-leaves-ahead", "pq-leaves-unknown"} {
		require.Greater(t, counts[kind], 20, "the histories have too few of these: %v", counts)
	}
}

func newLeafWorld(t *testing.T, seed uint64) *leafWorld {
	t.Helper()
	w := &leafWorld{
		t: t, r: newReplica(t), random: rand.New(rand.NewPCG(seed, 16)),
		slot: worldFirstSlot, hasWrongClocks: seed%2 == 1,
		pods: map[string]map[string]*leafClient{}, outside: map[string]*leafClient{}, uids: map[string]string{},
		stopped: map[string][]*fsmpb.LeafRange{}, signed: map[string]map[uint32]bool{}, counts: map[string]int{},
	}
	for i := range uint64(2) {
		key := w.r.addValidator(i, "", customer)
		w.validators = append(w.validators, key)
		w.signed[string(key)] = map[uint32]bool{0: true}
		w.r.confirmKey(key)
	}
	w.r.buildPQKey(w.validators[0], 0)
	w.importOwnersKey(w.validators[1])
	w.takeBackup()
	return w
}

func playLeaves(t *testing.T, seed uint64) *leafWorld {
	t.Helper()
	w := newLeafWorld(t, seed)
	w.groupShare = 0.25
	steps := []func(){
		w.start, w.start, w.start, w.start, w.start, w.replace, w.replace, w.sign, w.sign, w.sign,
		w.pass, w.pass, w.pass, w.setClock, w.setClock, w.loseLeader,
		w.export, w.bringBack, w.bringBack, w.takeBackup, w.restore,
	}
	for range 50 {
		steps[w.random.IntN(len(steps))]()
	}
	return w
}

func (w *leafWorld) note(format string, args ...any) {
	w.steps = append(w.steps, fmt.Sprintf("%d: ", w.slot-worldFirstSlot)+fmt.Sprintf(format, args...))
}

func (w *leafWorld) forbid(happened bool, format string, args ...any) {
	w.t.Helper()
	if happened {
		w.t.Fatalf("harm: %s, after %q", fmt.Sprintf(format, args...), w.steps[max(0, len(w.steps)-12):])
	}
}

// importOwnersKey brings a key that has signed at the leaves where the line would be.
func (w *leafWorld) importOwnersKey(validator []byte) {
	first := uint32(32768 + 16*(worldFirstSlot+20))
	for leaf := first; leaf < first+1000; leaf++ {
		w.signed[string(validator)][leaf] = true
	}
	w.r.ok(importOfPQKey(validator, "the owner's", &fsmpb.LeafRange{First: first, Last: first + 999}))
	w.r.ok(&fsmpb.StorePQTrees{Trees: treesOf(w.r.View().PQKeyOf(validator))})
}

func (w *leafWorld) leadersTime() *fsmpb.LeafTime {
	slot := uint64(int64(w.slot) + w.offset)
	// A wrong clock must not be behind the epoch, which only ERC-8570 needs.
	return &fsmpb.LeafTime{
		Slot: slot, Epoch: max(slot, w.slot) / worldEpoch, EarliestSlot: worldFirstSlot / 2, SlotMs: worldSlotMs,
	}
}

func (w *leafWorld) setClock() {
	w.offset = w.random.Int64N(3) - 1
	if w.hasWrongClocks {
		w.offset *= []int64{0, 3, 10, 40}[w.random.IntN(4)]
	}
	w.note("the clock is off by %d", w.offset)
}

func (w *leafWorld) signWith(validator string, c *leafClient, kind string) {
	if c.signedSlot != w.slot {
		c.signedSlot, c.signedCount = w.slot, 0
	}
	for ; c.signedCount < 4; c.signedCount++ {
		leaf, exists := c.nextLeaf(w.slot)
		if !exists {
			return
		}
		w.forbid(w.signed[validator][leaf], "leaf %d of validator %x signs again", leaf, validator[:2])
		w.signed[validator][leaf] = true
		c.history = mergeLeaves(c.history, []*fsmpb.LeafRange{{First: leaf, Last: leaf}})
		w.counts[kind]++
		if c.usesGroups {
			w.counts["group"]++
		}
	}
}

func (w *leafWorld) sign() {
	for _, validator := range w.validators {
		for _, pod := range slices.Sorted(maps.Keys(w.pods)) {
			if c := w.pods[pod][string(validator)]; c != nil {
				w.signWith(string(validator), c, "pod")
			}
		}
		if c := w.outside[string(validator)]; c != nil {
			w.signWith(string(validator), c, "outside")
		}
	}
}

func (w *leafWorld) passSlots(n uint64) {
	for range n {
		w.slot++
		w.sign()
	}
}

func (w *leafWorld) tick(slots uint64) {
	w.passSlots(slots)
	w.r.ok(&fsmpb.Tick{ElapsedMs: slots * worldSlotMs})
}

func (w *leafWorld) pass() { w.tick([]uint64{1, 1, 2, 8, 30}[w.random.IntN(5)]) }

// loseLeader lets time pass that the cluster does not count.
func (w *leafWorld) loseLeader() {
	if !w.hasWrongClocks {
		w.note("no leader")
		w.passSlots(20)
	}
	w.r.term++
	w.r.ok(&fsmpb.BeginSession{NodeId: "n2"})
}

func (w *leafWorld) anyPod() string { return []string{"a", "b"}[w.random.IntN(2)] }

func (w *leafWorld) anyValidator() []byte { return w.validators[w.random.IntN(len(w.validators))] }

func (w *leafWorld) start() { w.startPod(w.anyPod()) }

// startPod runs allocate in a pod whose volume is empty, as in a crash loop.
func (w *leafWorld) startPod(pod string) {
	delete(w.pods, pod)
	if w.uids[pod] == "" {
		w.uids[pod] = strconv.FormatUint(w.random.Uint64(), 10)
	}
	for waited := 0; ; waited++ {
		got, _ := w.r.do(&fsmpb.Allocate{
			Pod: testPod(pod, w.uids[pod]), Keys: 1, Disclose: true, SlashingProtection: true, PoolOnly: true,
			PostQuantum: w.leadersTime(),
		}).Value.(Allocated)
		if !got.AwaitsLeaves {
			w.load(pod, got.PostQuantum)
			return
		}
		w.counts["wait"]++
		w.forbid(waited > 8, "pod %s waits for its leaves without end", pod)
		w.tick(1)
	}
}

func (w *leafWorld) load(pod string, keys []PQDisclosure) {
	w.pods[pod] = map[string]*leafClient{}
	for _, d := range keys {
		validator := string(d.Key.GetPubkey())
		if d.Refusal != nil {
			reason, _, _ := strings.Cut(d.Refusal.Detail, " ")
			w.counts[reason]++
			w.forbid(reason != "pq-leaves-unknown" && !w.hasWrongClocks, "pod %s lacks a key: %s", pod, reason)
			continue
		}
		w.note("pod %s gets %x from leaf %d", pod, validator[:2], d.Used[len(d.Used)-1].GetLast()+1)
		w.pods[pod][validator] = &leafClient{history: d.Used, usesGroups: w.random.Float64() < w.groupShare}
	}
	if w.random.IntN(2) == 0 {
		w.sign()
	}
}

// replace stops a pod with a proof, so that any other can get its key at once.
func (w *leafWorld) replace() {
	pod := w.anyPod()
	w.note("pod %s ends", pod)
	delete(w.pods, pod)
	delete(w.uids, pod)
	if w.r.View().Allocation("ns", pod) != nil {
		w.r.free(pod, proof(), 0)
	}
}

func (w *leafWorld) export() { w.exportKey(w.anyValidator()) }

func (w *leafWorld) exportKey(validator []byte) {
	view := w.r.View()
	k := view.PQKeyOf(validator)
	if view.Key(validator).GetState() != fsmpb.KeyState_KEY_STATE_FREE || view.MayLackLeaves(k) {
		return
	}
	res := w.r.do(&fsmpb.ExportKeys{
		Pubkeys: [][]byte{validator}, ExportId: strconv.FormatUint(w.random.Uint64(), 10), Force: true,
		PqParameters: [][]byte{k.GetParameter()}, LeafTime: w.leadersTime(),
	})
	if res.Err() == nil {
		w.note("%x is exported", validator[:2])
		w.outside[string(validator)] = &leafClient{history: w.r.View().PQKeyOf(validator).GetUsedLeaves()}
		w.sign()
	}
}

func (w *leafWorld) bringBack() {
	w.bringKeyBack(w.anyValidator(), 200*w.random.Uint32N(2), w.random.IntN(3) > 0)
}

// bringKeyBack imports an exported validator, whose client may have skipped leaves.
func (w *leafWorld) bringKeyBack(validator []byte, skips uint32, withPQKey bool) {
	if c := w.outside[string(validator)]; c != nil {
		skipped := c.history[len(c.history)-1].GetLast() + 1 + skips
		c.history = mergeLeaves(c.history, []*fsmpb.LeafRange{{First: skipped, Last: skipped}})
		w.tick(10)
		w.stopped[string(validator)] = c.history
		delete(w.outside, string(validator))
	}
	if isExported(w.r.View().Key(validator)) {
		w.r.importInto("", validator)
		w.r.confirmKey(validator)
	}
	if history := w.stopped[string(validator)]; history != nil && withPQKey {
		w.note("%x returns", validator[:2])
		c := importOfPQKey(validator, "", history...)
		c.Key.Parameter = w.r.View().PQKeyOf(validator).GetParameter()
		c.Slot = w.leadersTime().GetSlot()
		w.r.ok(c)
	}
	if w.stopped[string(validator)] != nil {
		w.takeBackup()
		w.sinceImport = len(w.backups) - 1
	}
}

func (w *leafWorld) takeBackup() { w.backups = append(w.backups, w.r.View()) }

func (w *leafWorld) restore() {
	backups := w.backups
	if !w.hasWrongClocks && w.random.IntN(2) == 0 {
		w.note("the cluster is lost")
		clear(w.outside)
		backups = backups[w.sinceImport:]
		w.r = newReplicaOf(w.t, strconv.FormatUint(w.random.Uint64(), 10), FeatureLevel)
	}
	w.restoreFrom(backups[w.random.IntN(len(backups))])
}

// restoreFrom stops the pods, as the confirmation demands. It takes a few slots.
func (w *leafWorld) restoreFrom(backup *View) {
	w.note("restore")
	clear(w.pods)
	clear(w.uids)
	w.passSlots(4)
	w.r.restoreAndConfirm(backup)
	for _, pod := range []string{"a", "b"} {
		if w.r.View().Allocation("ns", pod) != nil {
			w.r.free(pod, proof(), 0)
		}
	}
	for _, validator := range w.validators {
		if IsQuarantinedSinceImport(w.r.View().Key(validator)) && w.outside[string(validator)] == nil {
			w.r.confirmKey(validator)
		}
	}
}
