package fsm

import (
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// memory is what the operator has told the running cluster, or has seen it report. It is lost with
// the cluster's disks.
type memory struct {
	// outside has the keys of which the cluster knows that they are used outside, and how it
	// learned that.
	outside map[string]departure
	paused  map[string]bool
	banned  bool
	// stopped is set while deposits wait for the operator.
	stopped bool
	// erasedAt has the serial number of each erasure that no import has followed.
	erasedAt map[string]uint64
}

type departure int

const (
	// arriving means that the key moves into the cluster, so its outside validator should stop.
	arriving departure = iota + 1
	// gone means that the key has left the cluster permanently.
	gone
)

func newMemory() memory {
	return memory{outside: map[string]departure{}, paused: map[string]bool{}, erasedAt: map[string]uint64{}}
}

func (w *world) stopOutside(key []byte) {
	w.stop(func(c *secretCopy) bool { return c.key == string(key) && c.party == outsider })
	delete(w.outside, string(key))
}

func (w *world) isInService(k *fsmpb.Key) bool {
	return k.GetState() == stateFree || w.view().IsWithSigner(k)
}

// release stops a listed pod, and confirms that.
func (w *world) release() {
	if a := pick(w, slices.Collect(w.view().Allocations())); a != nil {
		w.releaseStopped(a)
	}
}

func (w *world) releaseStopped(a *fsmpb.Allocation) {
	w.stop(func(c *secretCopy) bool { return c.party == a.GetPod().GetUid() })
	w.try(&fsmpb.Release{
		Namespace: "ns",
		Pod:       a.GetPod().GetName(),
		Fence:     a.GetFence(),
		Proof:     proof(),
		WaitMs:    worldWaitMS,
	})
	w.deletedPods[a.GetPod().GetUid()] = true
}

func (w *world) releaseRunning() {
	a := pick(w, slices.Collect(w.view().Allocations()))
	w.try(&fsmpb.Release{Namespace: "ns", Pod: a.GetPod().GetName(), Fence: a.GetFence()})
}

// export tries any key with --force. The operator heeds the warning that a key runs elsewhere,
// unless the cluster knew that the key had left, and so would have refused.
func (w *world) export() {
	key := pick(w, w.keys(func(k *fsmpb.Key) bool {
		warned := w.view().Pause(KeyTarget(k.GetPubkey())).GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE
		return !warned || w.outside[string(k.GetPubkey())] == gone
	})).GetPubkey()
	id := w.newID()
	destroyed := !w.runs(key, outsider)
	if !w.accepts(&fsmpb.ExportKeys{Pubkeys: [][]byte{key}, ExportId: id, Force: true, Again: destroyed}) {
		return
	}
	w.reach("export")
	w.forbid(!destroyed, twoUsers, "%.4x is exported while it runs outside", key)
	w.giveSecretTo(&secretCopy{
		key: string(key), party: outsider, history: w.historyForOthers(key, id), watermarked: true,
	})
	w.outside[string(key)] = gone
	w.exportedAt[string(key)] = w.serial
}

// retire gives an imported key back to its owner, who has the keystore.
func (w *world) retire() {
	k := pick(w, w.keys(func(k *fsmpb.Key) bool { return k.GetImported() && w.isInService(k) }))
	if w.accepts(&fsmpb.RetireKeys{Pubkeys: [][]byte{k.GetPubkey()}, Reason: RetiredOperator, Force: true}) {
		w.startOutside(k.GetPubkey())
		w.outside[string(k.GetPubkey())] = gone
	}
}

// retireHeld retires a key by mistake while a pod has it.
func (w *world) retireHeld() {
	k := pick(w, w.keys(func(k *fsmpb.Key) bool { return k.GetHolder() != nil }))
	w.try(&fsmpb.RetireKeys{Pubkeys: [][]byte{k.GetPubkey()}, Reason: RetiredOperator, Force: true})
}

// undoRetirements returns the keys that an operator has retired, and that do not run outside.
func (w *world) undoRetirements() {
	for _, k := range w.keys(func(k *fsmpb.Key) bool { return k.GetRetiredReason() == RetiredOperator }) {
		if !w.runs(k.GetPubkey(), outsider) {
			w.returnKey(k)
		}
	}
}

// retirePaused follows the advice of restore status for the paused keys that stay elsewhere.
func (w *world) retirePaused() {
	for _, k := range w.keys((*fsmpb.Key).GetPaused) {
		if w.runs(k.GetPubkey(), outsider) {
			w.retireOutside(k.GetPubkey())
		}
	}
}

func (w *world) retireOutside(key []byte) {
	w.r.ok(&fsmpb.RetireKeys{Pubkeys: [][]byte{key}, Reason: RetiredOperator, Force: true})
	w.outside[string(key)] = gone
}

func (w *world) importNew() {
	w.serial++
	key := pubkey(1<<40 + w.serial)
	w.unfunded[string(key)] = w.oneIn(8)
	w.startOutside(key)
	if w.importKey(key) && !w.unfunded[string(key)] {
		w.brought[string(key)] = true
	}
}

func (w *world) bringBack() {
	if key := pick(w, w.runningOutside()); key != "" {
		w.importKey([]byte(key))
	}
}

// importKey imports into a cluster that reads the chain, although no member has announced that it
// pays.
func (w *world) importKey(key []byte) bool {
	c := importOf(key)
	c.ReadsChain = true
	fresh, _ := w.try(c).Value.(Imported)
	if fresh[0] {
		w.reach("import")
		delete(w.erasedAt, string(key))
		w.outside[string(key)] = arriving
	}
	return fresh[0]
}

// confirmStopped confirms with --all-adopted and --all-imported. The first covers pods that the
// cluster has forgotten, and the second the former signers of imported keys. Both also cover
// signers that the cluster cannot know of.
func (w *world) confirmStopped() {
	for _, k := range w.keys(IsQuarantinedSinceImport) {
		key := k.GetPubkey()
		if k.GetProof() != nil && !IsContradicted(k) {
			continue
		}
		onlyAdopted := k.GetAdopted() != nil && !k.GetReturned() && !IsContradicted(k)
		known := w.outside[string(key)]
		if known == 0 || (known == arriving && !onlyAdopted) {
			w.stopOutside(key)
		}
		if onlyAdopted {
			w.stop(func(c *secretCopy) bool { return c.key == string(key) && c.party != outsider && !c.overlooked })
		}
		w.try(&fsmpb.ConfirmStopped{
			Pubkey:     key,
			Fence:      k.GetFence(),
			Proof:      proof(),
			WaitMs:     worldWaitMS,
			CheckChain: w.oneIn(3),
		})
	}
}

// checkChain reports every key that waits for the chain as inactive. That is the worst case: a
// validator that was never stopped may only be down for the moment.
func (w *world) checkChain() {
	for _, k := range w.keys(WaitsForChain) {
		w.try(&fsmpb.ObserveActivity{Epoch: w.epoch(), Quiet: w.r.finding(k.GetPubkey())})
	}
}

// runElsewhere starts a key outside, and lets the cluster notice that.
func (w *world) runElsewhere() {
	key := pick(w, w.keys(w.isInService)).GetPubkey()
	if key == nil || w.runs(key, outsider) {
		return
	}
	if w.accepts(&fsmpb.ObserveActivity{Epoch: 1 << 20, Active: w.r.finding(key)}) {
		w.startOutside(key)
		w.outside[string(key)] = arriving
	}
}

func (w *world) pause() {
	key := pick(w, w.keys(func(k *fsmpb.Key) bool { return !isGenerated(k) })).GetPubkey()
	if w.accepts(&fsmpb.PauseSigning{Targets: targets(KeyTarget(key)), Reason: "why"}) {
		w.paused[string(key)] = true
	}
}

// resume ends the pauses of all keys. The operator stops the other validator only if the cluster
// asks for that.
func (w *world) resume() {
	for _, k := range w.keys((*fsmpb.Key).GetPaused) {
		c := &fsmpb.ResumeSigning{
			Targets:    targets(KeyTarget(k.GetPubkey())),
			WaitMs:     worldWaitMS,
			CheckChain: w.oneIn(3),
		}
		if !w.accepts(c) {
			w.stopOutside(k.GetPubkey())
			w.stopNamedPods(k.GetPubkey())
			c.ConfirmStopped = true
			w.try(c)
		}
		delete(w.paused, string(k.GetPubkey()))
	}
}

func (w *world) move() {
	key := pick(w, w.keys(w.isInService)).GetPubkey()
	w.try(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}, Pool: pick(w, []string{DefaultPool, sharedPool})})
}

// place names the pools of adopted keys.
func (w *world) place() {
	for _, k := range w.keys(IsUnplaced) {
		w.try(&fsmpb.MoveKeys{Pubkeys: [][]byte{k.GetPubkey()}, Pool: w.paidFor[string(k.GetPubkey())]})
	}
}

func (w *world) banKeystores() { w.banned = w.changePool(sharedPool, noKeystores) }

func (w *world) spares() { w.try(&fsmpb.SetSpareKeys{Keys: w.random.Uint32N(3)}) }

// repair does all that the manual asks for. Afterwards, every key with a deposit must be usable or
// retired.
func (w *world) repair() {
	w.confirm()
	w.mine()
	w.lead()
	hasLeft := func(k *fsmpb.Key) bool { return isExported(k) || k.GetRetiredReason() == RetiredOperator }
	for _, k := range w.keys(hasLeft) {
		w.forbid(!w.returnKey(k), cannotReturn, "%.4x", k.GetPubkey())
	}
	for _, r := range slices.Collect(w.view().Requests()) {
		w.try(&fsmpb.Release{Namespace: "ns", Pod: r.GetPod().GetName()})
	}
	for _, a := range slices.Collect(w.view().Allocations()) {
		w.releaseStopped(a)
	}
	for _, next := range []func(){w.place, w.resume, w.confirmStopped, w.lookUpImports, w.checkChain} {
		next()
	}
	w.pass(waitSlots)
	for _, k := range w.keys(func(k *fsmpb.Key) bool { return k.GetState() == stateQuarantined }) {
		w.forbid(!w.unfunded[string(k.GetPubkey())], stuck, "%v", k)
	}
	for _, k := range w.keys(w.isInService) {
		w.checkUse(k.GetPubkey(), "the next pod")
	}
}
