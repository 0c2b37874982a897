package fsm

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// The cluster plans deposits only for a pod's latest request, less the keys that the pod has lost
// and the imported ones that await an operator. Sequences of all commands seldom combine these.
func TestDemandInAnySequence(t *testing.T) {
	t.Parallel()
	draws := []func(*rapid.T, *stateCopy) proto.Message{
		drawAllocate, drawAllocate, drawAllocate, drawAllocateToSigner, drawRelease, drawRetire, drawRetireHeld,
		drawRetireHeld, drawImport, drawReturn, drawStopped, drawClearLost, drawGenerate, drawSign, drawObserve,
		drawUnretire,
	}
	rapid.Check(t, func(t *rapid.T) {
		s := &sequence{t: t, single: New(), many: []*StateMachine{New()}, ledger: newLedger(), term: 1}
		s.state = copyOfState(s.single.View())
		s.run(begin(t)...)
		s.addInitialKeys()
		s.run(command(1, 1, &fsmpb.RaiseFeatureLevel{Level: FeatureLevel}))
		for range rapid.IntRange(10, 40).Draw(t, "commands") {
			s.run(command(1, 1, rapid.SampledFrom(draws).Draw(t, "kind")(t, s.state)))
		}
	})
}

// lostByPod is the ledger's record of the keys that a pod's name has lost.
type lostByPod struct {
	count int
	// ordered is the number of keys from which the count is subtracted.
	ordered int
	// justLost is the number of keys that the present command has taken.
	justLost int
	keys     map[string]bool
}

// lose counts the keys that a retirement takes from pods. It runs before they are marked as
// retired.
func (l *ledger) lose(c *fsmpb.RetireKeys, before *stateCopy) {
	if before.meta.GetFeatureLevel() < DefaultsLevel {
		return
	}
	gone := map[string]map[string]bool{}
	for _, key := range c.GetPubkeys() {
		if name := l.loserOf(string(key), before); name != "" {
			if gone[name] == nil {
				gone[name] = map[string]bool{}
			}
			gone[name][string(key)] = true
		}
	}
	for name, keys := range gone {
		if l.lost[name] == nil {
			l.lost[name] = &lostByPod{keys: map[string]bool{}}
		}
		lost := l.lost[name]
		kept := slices.DeleteFunc(slices.Clone(before.allocations[name].GetKeys()), func(key []byte) bool {
			return keys[string(key)]
		})
		lost.count += len(keys)
		lost.ordered = max(lost.ordered, len(kept)+lost.count)
		lost.justLost = len(keys)
		maps.Copy(lost.keys, keys)
	}
}

// loserOf returns the name of the pod that loses a key if it is retired now, or "".
func (l *ledger) loserOf(key string, before *stateCopy) string {
	if holder := before.keys[key].GetHolder(); holder != nil {
		return holder.FullName()
	}
	name := l.formerHolders[key]
	lost := cmp.Or(l.lost[name], &lostByPod{})
	held := len(before.allocations[name].GetKeys())
	wanted := max(lost.ordered-lost.count, int(before.requests[name].GetKeys()))
	hasGoneOn := held > 0 && wanted <= held
	if l.retired[key] != "" || (lost.keys[key] && lost.count > 0) || hasGoneOn {
		return ""
	}
	return name
}

// followKeys notes the pods that keys have left, and the lost keys that are back and usable.
func (l *ledger) followKeys(before, after *stateCopy) {
	for key, k := range after.keys {
		imported := l.imports[key]
		usable := l.retired[key] == "" && imported != nil && imported.confirmed && !k.GetPaused()
		for name, lost := range l.lost {
			if usable && l.returning[key] && lost.keys[key] && lost.count > 0 {
				lost.count--
				delete(lost.keys, key)
				l.formerHolders[key] = name
			}
		}
		l.returning[key] = l.returning[key] && !usable
		holder := before.keys[key].GetHolder()
		switch {
		case k.GetHolder() != nil:
			delete(l.formerHolders, key)
		case holder != nil && after.meta.GetFeatureLevel() >= DefaultsLevel:
			l.formerHolders[key] = holder.FullName()
		}
	}
}

// ownKeys counts the keys that a pod holds, or held last and can have again at no cost.
func (l *ledger) ownKeys(name string, state *stateCopy) int {
	own := len(l.alive(state.allocations[name]))
	for key, holder := range l.formerHolders {
		k := state.keys[key]
		isFree := k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && !k.GetPaused() && l.retired[key] == ""
		if holder == name && isFree && cmp.Or(k.GetReservedBy(), name) == name {
			own++
		}
	}
	return own
}

func (l *ledger) clearLost(c *fsmpb.ClearLostKeys) {
	if lost := l.lost[c.GetNamespace()+"/"+c.GetPod()]; lost != nil && lost.count > 0 {
		lost.count = 0
		clear(lost.keys)
	}
}

// subtractLost returns the command for the keys that the pod must get.
func (l *ledger) subtractLost(c *fsmpb.Command, before *stateCopy) *fsmpb.Command {
	asked := allocateOf(c)
	name := asked.GetPod().FullName()
	lost := l.lost[name]
	if asked == nil || lost == nil {
		return c
	}
	left := max(lost.ordered-lost.count, l.ownKeys(name, before))
	usedUp := lost.count - min(lost.count, max(0, int(asked.GetKeys())-left))
	lost.count -= usedUp
	lost.ordered -= usedUp
	if lost.count <= 0 || asked.GetPoolOnly() {
		delete(l.lost, name)
		return c
	}
	c = proto.CloneOf(c)
	if a := c.GetAllocateToSigner(); a != nil {
		a.Keys -= uint32(lost.count)
	} else {
		c.GetAllocate().Keys -= uint32(lost.count)
	}
	return c
}

// checkLatestRequest checks that a pod waits for exactly the keys that its latest request lacks.
func checkLatestRequest(t rapid.TB, c *fsmpb.Allocate, answer Allocated, after *stateCopy) {
	t.Helper()
	require.Equal(t, c.GetKeys() == 0, answer.NoneLeft != nil, "a pod is refused exactly if it has no key left")
	r := after.requests[c.GetPod().FullName()]
	isReplaced := r.GetPod().GetUid() == c.GetPod().GetUid() || c.GetKeys() == 0
	if r != nil && isReplaced && after.meta.GetFeatureLevel() >= DefaultsLevel {
		require.Equal(t, c.GetKeys(), r.GetKeys(), "the pending request is not the latest, less the lost keys")
	}
}

// checkLost checks the counts, and that a retirement has lowered the pending requests.
func (l *ledger) checkLost(t rapid.TB, before, after *stateCopy) {
	t.Helper()
	for name, lost := range l.lost {
		if r := after.requests[name]; r != nil && lost.justLost > 0 {
			require.Equal(t, l.stillWanted(name, before), r.GetKeys(), "a lost key is replaced")
		}
	}
	l.followKeys(before, after)
	counts := map[string]int{}
	for name, lost := range l.lost {
		lost.justLost = 0
		lost.ordered = max(lost.ordered, len(after.allocations[name].GetKeys())+lost.count)
		if lost.count > 0 {
			counts[name] = lost.count
		}
	}
	stored := map[string]int{}
	for name, lost := range after.lost {
		stored[name] = int(lost.GetCount())
	}
	require.Equal(t, counts, stored, "the counts of lost keys")
}

// stillWanted returns what remains of a pod's pending request after the present command.
func (l *ledger) stillWanted(name string, before *stateCopy) uint32 {
	keys := int(before.requests[name].GetKeys())
	if lost := l.lost[name]; lost != nil {
		left := max(lost.ordered-lost.count, l.ownKeys(name, before))
		keys = max(keys-lost.justLost, min(keys, left))
	}
	return uint32(keys)
}

func drawRetireHeld(t *rapid.T, w *stateCopy) proto.Message {
	held := slices.Sorted(maps.Keys(w.holders(t)))
	if len(held) == 0 {
		return drawAllocate(t, w)
	}
	return &fsmpb.RetireKeys{
		Pubkeys: [][]byte{[]byte(rapid.SampledFrom(held).Draw(t, "key"))},
		Reason:  rapid.SampledFrom([]string{RetiredOperator, RetiredExited}).Draw(t, "reason"),
		Force:   true,
	}
}

// drawReturn imports a key that a pod has lost.
func drawReturn(t *rapid.T, w *stateCopy) proto.Message {
	var keys [][]byte
	for _, name := range slices.Sorted(maps.Keys(w.lost)) {
		keys = append(keys, w.lost[name].GetPubkeys()...)
	}
	if len(keys) == 0 {
		return drawImport(t, w)
	}
	sealed := ciphertextUnder(max(w.meta.GetSeal().GetCurrentVersion(), 1), "x")
	key := rapid.SampledFrom(keys).Draw(t, "key")
	return &fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{{Pubkey: key, Sealed: sealed}}}
}

func drawClearLost(t *rapid.T, w *stateCopy) proto.Message {
	p := drawPod(t)
	c := &fsmpb.ClearLostKeys{Namespace: p.GetNamespace(), Pod: p.GetName(), Fence: w.lost[p.FullName()].GetFence()}
	if oneIn(t, 5, "otherFence") {
		c.Fence--
	}
	return c
}
