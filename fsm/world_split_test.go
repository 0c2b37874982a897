package fsm

import (
	"maps"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file adds the servers' beacon node, the files for keystores that take their source from it,
// and an operator who runs the commands that attention items advise.

// These events show that the safeguards do not simply refuse everything.
const (
	stalledKeystoreVote = "vote of a restarted pod on a stalled chain"
	keystoresConfirmed  = "confirmation for keystores"
	poolConfirmed       = "advised confirmation for a pool"
	outsiderConfirmed   = "confirmation for the former signer of a keystore"
)

// beaconNode is that of the servers.
type beaconNode struct {
	// configured is unset while the files for keystores have the highest possible source.
	configured bool
	// strays is set while the node follows the other chain, which justifies every epoch.
	strays bool
	// keystoreStrayed is set once a pod has voted on that chain with a keystore.
	keystoreStrayed bool
}

func (w *world) shownJustified() uint64 {
	if w.beacon.strays {
		return epochBefore(w.epoch())
	}
	return w.justifiedIn(w.epoch())
}

// observeJustified records the justified epoch of the servers' beacon node, as the leader does.
func (w *world) observeJustified() {
	if w.beacon.configured {
		present := w.clock() / testSlotsPerEpoch
		w.try(&fsmpb.ObserveJustified{Epoch: w.shownJustified(), PresentEpoch: present})
	}
}

// split puts the signers and the servers' beacon node on the other chain.
func (w *world) split() {
	w.straying = true
	w.beacon.strays = true
}

// repairSplit returns all to the right chain. The manual's promise covers only the epochs that the
// leader had time to see.
func (w *world) repairSplit() {
	w.pass(unknownMarginSlots)
	w.straying = false
	w.beacon.strays = false
}

// fileForKeystore is what "allocate --slashing-protection" writes for a key.
func (w *world) fileForKeystore(key []byte) *fsmpb.SigningHistory {
	file := w.historyForOthers(key, "")
	if !w.beacon.configured {
		return file
	}
	if w.nothingCanBeSigned(key) {
		return nil
	}
	// The beacon node's head must be in the watermark's epoch.
	if last := file.GetAttestation(); last.GetTarget() <= w.epoch() {
		source := w.view().KeystoreSource([][]byte{key}, w.shownJustified())
		source = min(source, last.GetSource())
		file.Attestation = &fsmpb.SignedAttestation{Source: source, Target: last.GetTarget()}
	}
	return file
}

// restartPod replaces the pod a by one with an empty volume.
func (w *world) restartPod() {
	if a := w.view().Allocation("ns", "a"); a != nil {
		w.releaseStopped(a)
	}
	w.restarts["a"]++
	w.pass(pick(w, []uint64{0, 1, waitSlots}))
	w.askKeystores("a")
}

// strayOutside lets only the signers outside the cluster vote, on the other chain.
func (w *world) strayOutside() {
	was := w.straying
	w.straying = true
	w.signWithCopies(func(c *secretCopy) bool { return c.party == outsider })
	w.straying = was
}

// followAdvice runs the command of each item source-not-justified. The operator checks the signers
// of what that item names, a pool or the pods with keystores, and no others.
func (w *world) followAdvice() {
	for _, pool := range w.waitingPools() {
		c := w.chainToConfirm()
		c.Pool = pool
		if !w.haveFollowedChain(func(k *fsmpb.Key) bool { return w.view().PoolOf(k) == pool }) {
			continue
		}
		if counts, _ := w.try(c).Value.(ChainConfirmed); counts.Lowered > 0 {
			w.reached[poolConfirmed] = true
		}
	}
	c := w.chainToConfirm()
	c.Keystores = true
	advised := w.view().HighestJustified() > c.GetJustifiedEpoch()
	if advised && !w.beacon.keystoreStrayed && w.accepts(c) {
		w.forbid(w.view().HighestJustified() > c.GetJustifiedEpoch(), stuck, "pods cannot restart")
		w.reached[keystoresConfirmed] = true
	}
}

// confirmOutsiders confirms the chain for each key that an outside source still blocks, if that key
// has never voted on another chain.
func (w *world) confirmOutsiders() {
	c := w.chainToConfirm()
	for _, k := range w.keys(w.hasFollowedChain) {
		key := k.GetPubkey()
		c.Pubkeys = [][]byte{key}
		waits := w.view().OutsideSource(key) > c.GetJustifiedEpoch()
		if waits && k.GetState() == fsmpb.KeyState_KEY_STATE_HELD && w.accepts(c) {
			w.forbid(w.view().OutsideSource(key) > c.GetJustifiedEpoch(), stuck, "%.4x waits", key)
			w.reached[outsiderConfirmed] = true
		}
	}
}

// waitingPools returns the pools that have an item, as api/internal/assumed decides.
func (w *world) waitingPools() []string {
	pools := map[string]bool{}
	for _, h := range w.view().AssumedAbove(w.shownJustified()) {
		k := w.view().Key(h.GetPubkey())
		if w.view().IsWithSigner(k) && w.epoch() >= h.GetAttestation().GetTarget()+2 {
			pools[w.view().PoolOf(k)] = true
		}
	}
	return slices.Sorted(maps.Keys(pools))
}

func (w *world) chainToConfirm() *fsmpb.ConfirmChain {
	return &fsmpb.ConfirmChain{
		HeadSlot: w.slot, JustifiedEpoch: w.shownJustified(),
		PresentSlot: w.clock(), SlotsPerEpoch: testSlotsPerEpoch, SlotMs: worldSlotMS,
	}
}

func (w *world) haveFollowedChain(named func(*fsmpb.Key) bool) bool {
	strayed := func(k *fsmpb.Key) bool { return !w.hasFollowedChain(k) }
	return !slices.ContainsFunc(w.keys(named), strayed)
}

// These sequences of steps stay within what the manual promises: the servers' beacon node follows
// every chain that a signer follows, and no disk is lost after that node was repaired.
var (
	splitOpenings = []string{
		"ask-a lead mine lead ask-a duties",
		"ask-a remote lead mine lead ask-a duties",
		"import-new lead confirm-stopped chain-check wait ask-a duties",
	}
	duringSplit = []string{
		"duties", "wait duties", "restart-a wait duties", "election duties", "backup duties",
		"total-loss confirm wait ask-a duties", "release wait remote wait duties",
	}
	afterSplit = []string{
		"restart-a wait duties", "restart-a duties slot duties", "wait advice", "election",
		"restore-last confirm", "restore-any confirm wait", "recover confirm",
		"release wait remote duties wait advice duties", "confirm-chain release wait",
		"release wait export duties import confirm-stopped chain-check wait",
		"heal wait wait duties stall wait wait",
	}
)

// splitIncident returns a history in which pods restart after the servers' beacon node has shown
// another chain, with or without them.
func splitIncident(seed uint64) []step {
	h := newStory(seed, 4)
	h.add("beacon")
	h.add(splitOpenings...)
	h.add("backup stall wait wait duties")
	h.add("split wait duties", "split wait duties", "wrong-node wait duties")
	h.add(duringSplit...)
	h.add("repair-split")
	h.add(afterSplit...)
	h.add(afterSplit...)
	h.add("wait advice restart-a wait duties")
	return h.steps
}

// outsiderIncident returns a history in which only signers outside the cluster follow the servers'
// beacon node to another chain. Their keys go to a pod before or after the confirmation.
func outsiderIncident(seed uint64) []step {
	const arrive = "confirm-stopped chain-check wait"
	const vote = " wrong-node wait stray-outside repair-split "
	h := newStory(seed, 6)
	h.add("beacon stall wait wait")
	h.add(
		"import-new lead"+vote+arrive+" advice",
		"import-new lead"+vote+arrive+" ask-a advice",
		"wrong-node wait repair-split advice import-new lead "+arrive,
		"remote lead mine lead release export"+vote+"advice import "+arrive,
		"remote lead mine lead elsewhere"+vote+"advice resume chain-check release wait",
		"import-new lead "+arrive+" remote wrong-node wait repair-split advice confirm-outsiders "+
			"elsewhere"+vote+"advice resume chain-check release wait",
	)
	h.add("election", "ask-a wait confirm-outsiders", "backup restore-last confirm wait")
	h.add("restart-a wait duties confirm-outsiders restart-a wait duties")
	return h.steps
}

// advisedIncident returns a history in which the keys of several pools wait for a chain that has
// stalled, and some have voted on another one.
func advisedIncident(seed uint64) []step {
	h := newStory(seed, 5)
	h.add("remote grow-pool lead mine lead duties stall wait wait")
	h.add("backup restore-last confirm", "backup duties total-loss confirm")
	for range 2 {
		h.add(
			"elsewhere stray-outside resume",
			"import-new lead stray-outside confirm-stopped chain-check wait move",
			"export stray-outside import confirm-stopped chain-check",
			"move", "election",
		)
		h.add("wait duties wait advice duties", "duties wait advice wait duties", "duties")
	}
	h.add("wait duties wait advice duties")
	return h.steps
}
