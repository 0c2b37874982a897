package overview

import (
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

const adviceKeepOtherPods = " Do not stop the pool's other pods until then."

// resultsOf returns the results that the leader has collected for a pod of a shared pool. It
// returns nil if there are none, or if the pod is paused, because a pause has its own item.
func (ov *fullOverview) resultsOf(view *fsm.View, pool string, m *fsmpb.PoolPod) *shares.Results {
	i := slices.IndexFunc(ov.coverage(), func(c shares.Coverage) bool { return c.Pool == pool })
	if i < 0 || m == nil || view.FirstPause(fsm.TargetsOfPod(m.GetPod(), pool)) != nil {
		return nil
	}
	return ov.coverage()[i].ResultsOf(m.GetPod())
}

// podItems returns an item for each fault of a pod.
func (ov *fullOverview) podItems(view *fsm.View) (items []item) {
	hasWrongVoter := make(map[string]bool)
	for _, c := range ov.coverage() {
		for m := range view.PoolPods(view.Pool(c.Pool).GetId()) {
			items = append(items, ov.faultItems(c.Pool, m, ov.resultsOf(view, c.Pool, m))...)
		}
		for _, r := range c.Results {
			hasWrongVoter[c.Pool] = hasWrongVoter[c.Pool] || r.WrongVotes.IsFault()
		}
	}
	if ov.chain == nil {
		return items
	}
	for _, g := range ov.chain.Pods {
		holds := view.Allocation(g.Namespace, g.Pod).GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
		podUnknown := g.Pod == "" && !hasWrongVoter[g.Pool]
		if g.WrongVotes.IsFault() && (holds || podUnknown) {
			items = append(items, wrongVotesItem(g))
		}
	}
	return items
}

func (ov *fullOverview) faultItems(pool string, m *fsmpb.PoolPod, r *shares.Results) (items []item) {
	if r == nil {
		return nil
	}
	holder := beacon.Holder{Pool: pool, Namespace: m.GetPod().GetNamespace(), Pod: m.GetPod().GetName()}
	add := func(kind *attention.Kind, predicate, text, action string) {
		it := holderItem(kind, holder, time.Time{}, predicate)
		it.text = text
		it.action = action + adviceKeepOtherPods
		it.command = "keysteward pools get " + shell.Join(pool)
		items = append(items, it)
	}
	if r.Failed && m.GetState() == fsmpb.PoolPod_STATE_READY {
		add(attention.PodFailed, "has stopped attesting",
			"Its validator client answers, but had no attestation signed in a whole epoch.",
			"Check that it reaches a synced beacon node, read its proxy's log, and repair it.")
	}
	if r.SkipsBlocks() {
		add(attention.PodSkipsDuties, "asks for no blocks",
			fmt.Sprintf("Only other pods asked for the last %d blocks of its keys. Without them, these would be lost.",
				r.SkippedBlocks),
			"Check that its beacon node builds blocks and that its validator client supports this fork, and repair it.")
	}
	if r.KeysUnused > 0 {
		add(attention.PodSkipsDuties, "does not use all its keys",
			"For several epochs, it has not attested with "+format.Plural(r.KeysUnused, "key")+
				" with which other pods did.",
			"Read the logs of its validator client and its proxy, and repair or restart it.")
	}
	if r.SkipsSync() {
		add(attention.PodSkipsDuties, "skips sync committee duties",
			fmt.Sprintf("For %d epochs, only other pods asked for the sync committee messages of some of its keys.",
				r.SkippedSync),
			"Read the log of its validator client, and repair or restart it.")
	}
	if r.WrongVotes.IsFault() {
		items = append(items, wrongVotesItem(beacon.Group{Holder: holder, WrongVotes: r.WrongVotes}))
	}
	if r.Lost.Count > 0 && ov.at.Sub(r.Lost.Last) <= blockRetention {
		items = append(items, lostBlockItem(m.GetPod(), r))
	}
	return items
}

func wrongVotesItem(g beacon.Group) item {
	v := g.WrongVotes
	it := holderItem(attention.VotesWrong, g.Holder, time.Time{}, "votes for the wrong blocks")
	it.text = fmt.Sprintf("Of %d attestations in %d epochs, %d had a wrong target and "+
		"%d only a wrong head, while other validators were right. A wrong target is penalized, "+
		"and a wrong head earns less.", v.All, v.Epochs, v.WrongTarget, v.WrongHead)
	it.action = "Check that its beacon node and execution client are synced and have peers, " +
		"and that their clocks are right."
	return it
}

func lostBlockItem(p *fsmpb.Pod, r *shares.Results) item {
	it := podItem(attention.BlockLost, p, r.Lost.First)
	it.title = it.object + " lost a block"
	it.text = fmt.Sprintf("The chain lacks the block or the payload of %s signed for this pod, the last in slot %d.",
		format.Plural(r.Lost.Count, "proposal"), r.Lost.LastSlot)
	if r.GoesLast {
		it.text += " Another pod with the key now goes first, " +
			"unless it asks more than 500 ms later or loses a block too."
	}
	if r.Lost.Count > 1 {
		it.title = it.object + " loses blocks"
		it.text += " This fault outlasts the item, until a block of the pod lands, or the pod is paused or replaced."
	}
	it.action = "Check that its beacon node is synced and has peers, and that its builder delivers. " +
		"Pause the pod until then, if the pool's other pods have no fault."
	it.command = "keysteward pause --pod " + shell.Join(it.object) + " --reason 'loses blocks'"
	return it
}

// isInLostBlockItem reports whether a missed block of the last hour is already covered by a pod's
// [lostBlockItem].
func (ov *fullOverview) isInLostBlockItem(view *fsm.View, missed beacon.Proposal) bool {
	return slices.ContainsFunc(ov.signaturesOf(missed.Slot), func(b shares.SignedBlock) bool {
		m := view.PoolPod(&fsmpb.Pod{Namespace: b.Namespace, Name: b.Pod, Uid: b.UID})
		r := ov.resultsOf(view, view.PoolName(m.GetPool()), m)
		return r != nil && !missed.At.Before(r.Lost.First) && missed.Slot <= r.Lost.LastSlot
	})
}
