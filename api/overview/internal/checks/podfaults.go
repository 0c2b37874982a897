package checks

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

var (
	PodFailed = &Kind{
		Code: "pod-failed", Severity: warning, Area: wire.AreaKeys,
		Alert: "KeystewardKeysUnserved", Runbook: "shared-keys-lack-clients",
		When: "a pod of a shared pool has [failed](../validators/shared-pools.md#states-of-a-pod) without being paused",
	}
	PodSkipsDuties = &Kind{
		Code: "pod-skips-duties", Severity: warning, Area: wire.AreaKeys,
		Alert: "KeystewardKeysUnserved", Runbook: "shared-keys-lack-clients",
		When: "a pod of a shared pool [leaves blocks, keys or sync duties to other " +
			"pods](../validators/shared-pools.md#results-of-a-pod)",
	}
	VotesWrong = &Kind{
		Code: "votes-wrong", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: "duties-are-missed",
		When: "for three epochs, most attestations of a pod " +
			"or a shared pool had a [wrong head or target](../validators/duties.md#wrong-votes)",
	}
	BlockLost = &Kind{
		Code: "block-lost", Severity: warning, Area: wire.AreaKeys, LosesDuties: true,
		Alert: generalAlert, Runbook: "blocks-are-lost",
		When: "the last block that was signed " +
			"for a pod of a shared pool [was lost](../validators/shared-pools.md#results-of-a-pod)",
		Notes: []string{"The item ends after an hour, when a block of the pod reaches the chain, " +
			"when the leader changes, or when the pod is paused or leaves."},
	}
)

const adviceKeepOtherPods = " Do not stop the pool's other pods until then."

var podFaults = Check{Kinds: []*Kind{PodFailed, PodSkipsDuties, VotesWrong, BlockLost}, Find: podItems}

// podItems returns an item for each fault of a pod.
func podItems(f *facts.Facts) (items []Item) {
	hasWrongVoter := make(map[string]bool)
	for _, c := range f.Coverage() {
		for m := range f.View.PoolPods(f.View.Pool(c.Pool).GetId()) {
			items = append(items, faultItems(f, c.Pool, m, f.ResultsOf(f.View, c.Pool, m))...)
		}
		for _, r := range c.Results {
			hasWrongVoter[c.Pool] = hasWrongVoter[c.Pool] || r.WrongVotes.IsFault()
		}
	}
	if f.Chain == nil {
		return items
	}
	for _, g := range f.Chain.Pods {
		holds := f.View.Allocation(g.Namespace, g.Pod).GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
		podUnknown := g.Pod == "" && !hasWrongVoter[g.Pool]
		if g.WrongVotes.IsFault() && (holds || podUnknown) {
			items = append(items, wrongVotesItem(g))
		}
	}
	return items
}

func faultItems(f *facts.Facts, pool string, m *fsmpb.PoolPod, r *shares.Results) (items []Item) {
	if r == nil {
		return nil
	}
	holder := duty.Holder{Pool: pool, Namespace: m.GetPod().GetNamespace(), Pod: m.GetPod().GetName()}
	add := func(kind *Kind, predicate, text, action string) {
		it := holderItem(kind, holder, time.Time{}, predicate)
		it.Text = text
		it.Action = action + adviceKeepOtherPods
		it.Command = "keysteward pools get " + shell.Join(pool)
		items = append(items, it)
	}
	if r.Failed && m.GetState() == fsmpb.PoolPod_STATE_READY {
		add(PodFailed, "has stopped attesting",
			"Its validator client answers, but has not attested for a whole epoch.",
			"Check that it reaches a synced beacon node, read its proxy's log, and repair it.")
	}
	if r.SkipsBlocks() {
		add(PodSkipsDuties, "asks for no blocks",
			fmt.Sprintf("Only other pods asked for the last %d blocks of its keys. "+
				"Without those pods, the blocks would have been lost.",
				r.SkippedBlocks),
			"Check that its beacon node builds blocks and that its validator client supports this fork, and repair it.")
	}
	if r.KeysUnused > 0 {
		add(PodSkipsDuties, "does not use all its keys",
			"For several epochs, it has not attested with "+format.Plural(r.KeysUnused, "key")+
				" that other pods attested with.",
			"Read the logs of its validator client and its proxy, and repair or restart it.")
	}
	if r.SkipsSync() {
		add(PodSkipsDuties, "skips sync committee duties",
			fmt.Sprintf("For %d epochs, it has not requested sync committee signatures for some of its keys, "+
				"although other pods have.",
				r.SkippedSync),
			"Read the log of its validator client, and repair or restart it.")
	}
	if r.WrongVotes.IsFault() {
		items = append(items, wrongVotesItem(duty.Group{Holder: holder, WrongVotes: r.WrongVotes}))
	}
	if r.Lost.Count > 0 && f.At.Sub(r.Lost.Last) <= blockRetention {
		items = append(items, lostBlockItem(m.GetPod(), r))
	}
	return items
}

func wrongVotesItem(g duty.Group) Item {
	v := g.WrongVotes
	it := holderItem(VotesWrong, g.Holder, time.Time{}, "votes for the wrong blocks")
	it.Text = fmt.Sprintf("Of %d attestations in %d epochs, %d had a wrong target and "+
		"%d only a wrong head, while other validators were right. A wrong target is penalized, "+
		"and a wrong head earns less.", v.All, v.Epochs, v.WrongTarget, v.WrongHead)
	it.Action = "Check that its beacon node and execution client are synced and have peers, " +
		"and that their clocks are right."
	return it
}

func lostBlockItem(p *fsmpb.Pod, r *shares.Results) Item {
	it := podItem(BlockLost, p, r.Lost.First)
	it.Title = it.Object + " lost a block"
	it.Text = fmt.Sprintf("This pod had %s signed, but the block or its payload is not on the chain (last: slot %d).",
		format.Plural(r.Lost.Count, "proposal"), r.Lost.LastSlot)
	if r.GoesLast {
		it.Text += " Another pod with the same key now gets priority, unless its request arrives more than 500 ms " +
			"later or it also loses a block."
	}
	if r.Lost.Count > 1 {
		it.Title = it.Object + " loses blocks"
		it.Text += " The pod stays marked as faulty after this item ends, until one of its blocks reaches the " +
			"chain or the pod is paused or replaced."
	}
	it.Action = "Check that its beacon node is synced and has peers, and that its builder delivers payloads. If " +
		"the pool's other pods have no fault, pause this pod until it is repaired."
	it.Command = "keysteward pause --pod " + shell.Join(it.Object) + " --reason 'loses blocks'"
	return it
}
