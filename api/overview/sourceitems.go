package overview

import (
	"maps"
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/internal/assumed"
	"github.com/keysteward/keysteward/api/internal/shell"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

// blamingPods has the kinds of items that send the operator to pods whose keys do not attest.
var blamingPods = []*attention.Kind{
	attention.DutiesMissed, attention.PoolStopped, attention.KeysUnserved, attention.KeysLackCopies, attention.PodFailed,
	attention.PodSkipsDuties,
}

// sourceWait describes the keys that cannot attest, because the chain stays below their assumed source.
type sourceWait struct {
	// assumed is the highest of these sources, or 0 if no key waits.
	assumed, justified uint64
	pools              map[string]bool
	// pods has the pods that use the keys, by "namespace/name".
	pods map[string]*fsmpb.Pod
}

// findSourceWait visits every waiting key, so its result is reused with the census.
func (c *census) findSourceWait(view *fsm.View, chain beacon.Finality) {
	w := sourceWait{justified: chain.Justified, pools: map[string]bool{}, pods: map[string]*fsmpb.Pod{}}
	if chain.At.IsZero() {
		return
	}
	addPod := func(p *fsmpb.Pod) { w.pods[p.GetNamespace()+"/"+p.GetName()] = p }
	for _, h := range view.AssumedAbove(chain.Justified) {
		c.rows++
		if !assumed.Waits(view, h, chain) {
			continue
		}
		k := view.Key(h.GetPubkey())
		w.assumed = max(w.assumed, h.GetAssumedSource())
		w.pools[view.PoolOf(k)] = true
		if k.GetHolder() != nil {
			addPod(k.GetHolder())
		}
	}
	for m := range view.AllPoolPods() {
		if w.pools[view.PoolName(m.GetPool())] {
			addPod(m.GetPod())
		}
	}
	c.sourceWait = w
}

// replace returns the items with one for the wait, in place of those that blame the pods and pools of the waiting keys.
func (w sourceWait) replace(items []item) []item {
	if w.assumed == 0 {
		return items
	}
	items = slices.DeleteFunc(items, func(it item) bool {
		return slices.Contains(blamingPods, it.kind) && (w.pools[it.object] || w.pods[it.object] != nil)
	})
	return append(items, item{
		kind: attention.SourceNotJustified, concerns: w.concerns, title: "Keys cannot attest while the chain justifies nothing",
		text: assumed.Cause(w.assumed, w.justified), action: assumed.Advice, command: assumed.Command + " " + w.keysFlag(),
	})
}

func (w sourceWait) keysFlag() string {
	pools := slices.Collect(maps.Keys(w.pools))
	if len(pools) > 1 {
		return "--all"
	}
	return "--pool " + shell.Join(pools...)
}

func (w sourceWait) concerns(c *access.Caller) bool {
	for pool := range w.pools {
		if c.HasPool(pool) {
			return true
		}
	}
	for _, p := range w.pods {
		if c.Sees(p.GetNamespace(), p.GetName()) {
			return true
		}
	}
	return false
}
