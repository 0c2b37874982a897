package fsm

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// demand is what pods have asked for, and what they have lost since. It limits what the cluster may
// pay for from [DefaultsLevel] on.
type demand struct {
	// asked has the number in the latest request of each UID.
	asked map[string]int
	// losses is forgotten with the cluster's disks.
	losses map[podInPool]*podLosses
	// lastHolders has the name of the pod that held a key last. A restore empties it.
	lastHolders map[string]string
}

type podInPool struct{ pod, pool string }

type podLosses struct {
	// ordered is the number of keys that the pod had or had asked for when it lost them.
	ordered int
	keys    map[string]bool
}

func newDemand() demand {
	return demand{asked: map[string]int{}, losses: map[podInPool]*podLosses{}, lastHolders: map[string]string{}}
}

const fewerAfterRestore = "fewer keys than asked for"

var demandTheme = theme{
	openings: []string{"ask-two lead mine lead", "backup ask-two lead mine lead", "ask-five lead mine lead"},
	life: []string{
		"ask-five ask-two lead",
		"ask-five plan ask-one lead",
		"ask-five lead mine lead",
		"exit-held",
		"exit-held ask-two lead",
		"retire-held",
		"export",
		"move",
		"release ask-two lead",
		"import-new ask-five lead",
		"ask-other lead restart",
		"import-new ask-other restart",
		"exit-held rename lead",
		"import",
		"undo-retire",
		"clear-lost ask-two lead mine lead",
	},
	disasters: disasters,
	aftermath: []string{
		"resume-deposits ask-two lead",
		"resume-deposits ask-five lead",
		"release resume-deposits ask-two lead",
		"exit-held ask-two lead",
		"restore-any confirm resume-deposits ask-two lead",
	},
}

// demandIncident returns a history in which a pod corrects its request and loses keys.
func demandIncident(seed uint64) []step {
	return incidentOf(rand.New(rand.NewPCG(seed, 3)), demandTheme)
}

// askFor sends the request of the pod m, which sometimes has a new UID.
func (w *world) askFor(keys uint32) {
	if w.oneIn(3) {
		if a := w.view().Allocation("ns", "m"); a != nil {
			w.releaseStopped(a)
		}
		w.restarts["m"]++
	}
	if got, _ := w.try(&fsmpb.AllocateToSigner{Pod: w.pod("m"), Keys: keys}).Value.(Allocated); got.Lost > 0 {
		w.reach(fewerAfterRestore)
	}
}

// askAsOther sends a request that needs more keys than the pod m ever has.
func (w *world) askAsOther() { w.try(&fsmpb.AllocateToSigner{Pod: w.pod("other"), Keys: 7}) }

// replaceM stops the pod m. The pod that takes its place has this name, and repeats its request.
func (w *world) replaceM(name string) {
	if a := w.view().Allocation("ns", "m"); a != nil {
		keys := uint32(w.asked[a.GetPod().GetUid()])
		w.releaseStopped(a)
		w.restarts[name]++
		w.try(&fsmpb.AllocateToSigner{Pod: w.pod(name), Keys: keys})
	}
}

func (w *world) exitHeld() {
	k := pick(w, w.keys(func(k *fsmpb.Key) bool { return k.GetHolder() != nil }))
	w.try(&fsmpb.RetireKeys{Pubkeys: [][]byte{k.GetPubkey()}, Reason: RetiredExited})
}

func (w *world) clearLost() {
	for _, l := range slices.Collect(w.view().LostKeys()) {
		pool := w.view().PoolName(l.GetPool())
		w.try(&fsmpb.ClearLostKeys{Namespace: "ns", Pod: l.GetPod().GetName(), Pool: pool, Fence: l.GetFence()})
		delete(w.losses, podInPool{l.GetPod().GetName(), pool})
	}
}

// noteDemand follows a command that was accepted in the state before.
func (w *world) noteDemand(before *View, body proto.Message) {
	switch c := body.(type) {
	case *fsmpb.Allocate:
		w.noteRequest(before, c.GetPod(), c.GetPool(), int(c.GetKeys()))
	case *fsmpb.AllocateToSigner:
		w.noteRequest(before, c.GetPod(), c.GetPool(), int(c.GetKeys()))
	case interface{ GetPubkeys() [][]byte }:
		for _, key := range c.GetPubkeys() {
			w.noteLoss(before, before.Key(key))
		}
	}
	w.forgetReturnedKeys()
	if w.level >= ReturnLevel {
		w.followGrants(before)
		w.checkWaitingPods()
	}
}

// followGrants notes who holds which key, and follows the losses that the state has lowered for a
// key that needed no payment. Those pass to the pod whose count has risen, if there is one.
func (w *world) followGrants(before *View) {
	if w.view().RestoreOpen() {
		clear(w.lastHolders)
		return
	}
	tookOthersKey := false
	for a := range w.view().Allocations() {
		for _, key := range a.GetKeys() {
			was := before.Key(key)
			name := a.GetPod().FullName()
			tookOthersKey = tookOthersKey || (was.GetHolder().FullName() != name && was.GetFormerHolder() != name)
			w.lastHolders[string(key)] = name
		}
	}
	if !tookOthersKey {
		return
	}
	byName := func(a, b podInPool) int { return cmp.Or(cmp.Compare(a.pod, b.pod), cmp.Compare(a.pool, b.pool)) }
	for _, id := range slices.SortedFunc(maps.Keys(w.losses), byName) {
		pool := w.view().Pool(id.pool).GetId()
		rise := func(pod string) int {
			p := testPod(pod, "")
			return int(w.view().LostKeysOf(p, pool).GetCount()) - int(before.LostKeysOf(p, pool).GetCount())
		}
		keys := slices.Sorted(maps.Keys(w.losses[id].keys))
		keys = keys[:min(len(keys), max(0, -rise(id.pod)))]
		for _, key := range keys {
			delete(w.losses[id].keys, key)
		}
		for l := range w.view().LostKeys() {
			n := min(len(keys), rise(l.GetPod().GetName()))
			if n <= 0 || l.GetPool() != pool {
				continue
			}
			heir := w.lossesOf(podInPool{l.GetPod().GetName(), id.pool})
			for _, key := range keys[:n] {
				heir.keys[key] = true
			}
			asked := w.asked[w.pod(l.GetPod().GetName()).GetUid()]
			heir.ordered = max(heir.ordered, int(l.GetLeft()+l.GetCount()), asked)
			keys = keys[n:]
		}
	}
}

// checkWaitingPods is the mirror of [world.checkDemand].
func (w *world) checkWaitingPods() {
	for r := range w.view().Requests() {
		for _, key := range r.GetReserved() {
			pod := podNamed(w.lastHolders[string(key)])
			waits := w.view().Request(pod.GetNamespace(), pod.GetName())
			// A key that returns belongs to the pod that has lost it, and a shared key to none.
			isStillOwn := w.view().Key(key).GetFormerHolder() == w.lastHolders[string(key)]
			isOthers := waits != nil && waits.GetPool() == r.GetPool() && waits.GetSeq() != r.GetSeq()
			w.forbid(isStillOwn && isOthers, keyKeptFromPod, "%s waits for %s", pod.FullName(), r.GetPod().FullName())
		}
	}
}

func (w *world) lossesOf(id podInPool) *podLosses {
	if w.losses[id] == nil {
		w.losses[id] = &podLosses{keys: map[string]bool{}}
	}
	return w.losses[id]
}

// noteRequest takes any lower number as the operator's answer to the losses. A pod that has given
// up keys had a higher number before.
func (w *world) noteRequest(before *View, p *fsmpb.Pod, poolName string, keys int) {
	w.asked[p.GetUid()] = keys
	pool := w.view().Pool(poolName)
	id := podInPool{p.GetName(), w.view().PoolName(pool.GetId())}
	l := w.losses[id]
	if l == nil {
		return
	}
	had := len(before.Allocation("ns", id.pod).GetKeys()) + len(l.keys)
	for k := range before.Keys(nil) {
		isFree := k.GetState() == fsmpb.KeyState_KEY_STATE_FREE
		if isFree && k.GetFormerHolder() == p.FullName() && before.PoolOf(k) == id.pool {
			had++
		}
	}
	if keys < max(l.ordered, had) || w.countsNoLosses(pool) {
		delete(w.losses, id)
	}
}

func (w *world) countsNoLosses(pool *fsmpb.Pool) bool {
	return w.level < ReturnLevel && pool.GetSettings().GetExternal()
}

func (w *world) noteLoss(before *View, was *fsmpb.Key) {
	holder := was.GetHolder()
	pool := before.PoolOf(was)
	if holder == nil || w.isUsableIn(was.GetPubkey(), pool) || w.countsNoLosses(before.Pool(pool)) {
		return
	}
	id := podInPool{holder.GetName(), pool}
	l := w.lossesOf(id)
	held := len(before.Allocation("ns", id.pod).GetKeys())
	requested := int(before.Request("ns", id.pod).GetKeys())
	l.ordered = max(l.ordered, w.asked[holder.GetUid()], max(held, requested)+len(l.keys))
	l.keys[string(was.GetPubkey())] = true
}

func (w *world) isUsableIn(key []byte, pool string) bool {
	k := w.view().Key(key)
	return k != nil && k.GetRetiredReason() == "" && w.view().PoolOf(k) == pool
}

// forgetReturnedKeys forgets the losses that an import, a move or a restore has undone.
func (w *world) forgetReturnedKeys() {
	for id, l := range w.losses {
		maps.DeleteFunc(l.keys, func(key string, _ bool) bool { return w.isUsableIn([]byte(key), id.pool) })
		l.ordered = max(l.ordered, len(w.view().Allocation("ns", id.pod).GetKeys())+len(l.keys))
	}
}

// checkDemand judges the first transaction for a key by the requests of pods. The state before it
// is v.
func (w *world) checkDemand(v *View, k *fsmpb.Key) {
	if w.level < DefaultsLevel {
		return
	}
	pool := v.PoolOf(k)
	for r := range v.Requests() {
		if r.GetPod().FullName() != k.GetReservedBy() {
			continue
		}
		asked := w.asked[r.GetPod().GetUid()]
		w.forbid(int(r.GetKeys()) > asked, paidForFormerRequest, "%d keys, after %d", r.GetKeys(), asked)
		if l := w.losses[podInPool{r.GetPod().GetName(), pool}]; l != nil {
			w.forbid(int(r.GetKeys()) > asked-len(l.keys), lostKeyBought,
				"%d keys of %d, after %d were lost", r.GetKeys(), asked, len(l.keys))
		}
	}
	awaitsOperator := func(k *fsmpb.Key) bool {
		arrives := w.outside[string(k.GetPubkey())] == arriving && !w.unfunded[string(k.GetPubkey())]
		return arrives && k.GetImported() && IsQuarantinedWithoutPod(k)
	}
	w.forbid(!w.needsKey(v, pool, awaitsOperator), paidForImport, "it awaits its confirmation in pool %s", pool)
}
