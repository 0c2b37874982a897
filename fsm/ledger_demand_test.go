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
		s.run(command(1, 1, &fsmpb.RaiseFeatureLevel{Level: DefaultsLevel}))
		upgrade := rapid.SampledFrom([]int{0, 0, 15}).Draw(t, "upgrade")
		for i := range rapid.IntRange(10, 40).Draw(t, "commands") {
			if i == upgrade {
				s.run(command(1, 1, &fsmpb.RaiseFeatureLevel{Level: FeatureLevel}))
			}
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
		if after.meta.GetFeatureLevel() >= ReturnLevel {
			usable = usable && k.GetState() != fsmpb.KeyState_KEY_STATE_RESTING
		}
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

// subtractLost returns the command for the keys that the pod must get. If that command is refused,
// the counts stay.
func (l *ledger) subtractLost(t rapid.TB, c *fsmpb.Command, res Result, before *stateCopy) *fsmpb.Command {
	t.Helper()
	asked := allocateOf(c)
	name := asked.GetPod().FullName()
	answer, _ := res.Value.(Allocated)
	if asked == nil || l.lost[name] == nil {
		require.Zero(t, answer.Unbought)
		return c
	}
	lost := *l.lost[name]
	left := max(lost.ordered-lost.count, l.ownKeys(name, before))
	usedUp := lost.count - min(lost.count, max(0, int(asked.GetKeys())-left))
	lost.count -= usedUp
	lost.ordered -= usedUp
	if asked.GetPoolOnly() && before.meta.GetFeatureLevel() < ReturnLevel {
		lost.count = 0
	}
	if res.Refusal == nil {
		l.lost[name] = &lost
		if lost.count == 0 {
			delete(l.lost, name)
		}
	}
	require.True(t, answer.Unbought == 0 || asked.GetPoolOnly(), "a pod goes without keys that can be bought")
	fewer := uint32(lost.count) + answer.Unbought
	c = proto.CloneOf(c)
	if a := c.GetAllocateToSigner(); a != nil {
		a.Keys -= fewer
	} else {
		c.GetAllocate().Keys -= fewer
	}
	return c
}

// checkLatestRequest checks that a pod waits for exactly the keys that its latest request lacks.
func checkLatestRequest(t rapid.TB, c *fsmpb.Allocate, answer Allocated, after *stateCopy) {
	t.Helper()
	hasNone := c.GetKeys() == 0 && after.allocations[c.GetPod().FullName()] == nil
	require.Equal(t, hasNone, answer.NoneLeft != nil, "a pod is refused exactly if it has no key left")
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
	formerHolders := maps.Clone(l.formerHolders)
	l.followKeys(before, after)
	if after.meta.GetFeatureLevel() >= ReturnLevel {
		l.followPassedLosses(t, formerHolders, before, after)
		l.checkReservations(t, after)
	}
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

// followPassedLosses accepts the counts that differ from the ledger's, if no purchase can follow.
// A pod that was just granted keys has one loss less for each extra key, and one more for each key
// that it lacks. Any other pod's count changes only if such a pod has taken one of its keys.
func (l *ledger) followPassedLosses(t rapid.TB, formerHolders map[string]string, before, after *stateCopy) {
	t.Helper()
	gaveKeys := map[string]bool{}
	fromRunningPods := 0
	for key, k := range after.keys {
		if h := k.GetHolder(); h != nil && h.FullName() != before.keys[key].GetHolder().FullName() {
			gaveKeys[cmp.Or(formerHolders[key], before.keys[key].GetHolder().FullName())] = true
			if after.allocations[formerHolders[key]] != nil {
				fromRunningPods++
			}
		}
	}
	names := slices.Concat(slices.Collect(maps.Keys(l.lost)), slices.Collect(maps.Keys(after.lost)),
		slices.Collect(maps.Keys(l.extraKeys)))
	total, standIns := 0, 0
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		stored := after.lost[name]
		rise := int(stored.GetCount()) - cmp.Or(l.lost[name], &lostByPod{}).count
		total += rise
		standIns += max(0, l.extraKeys[name])
		if !gaveKeys[name] {
			require.Equal(t, -l.extraKeys[name], rise, "the count of %s", name)
		}
		if rise == 0 {
			continue
		}
		delete(l.lost, name)
		if stored != nil {
			lost := &lostByPod{count: int(stored.GetCount()), keys: map[string]bool{}}
			lost.ordered = lost.count + int(stored.GetLeft())
			for _, key := range stored.GetPubkeys() {
				lost.keys[string(key)] = true
			}
			l.lost[name] = lost
		}
	}
	require.LessOrEqual(t, total, fromRunningPods, "a loss was invented")
	require.GreaterOrEqual(t, total, -standIns, "a loss was forgotten")
	clear(l.extraKeys)
}

// checkReservations is the mirror of the rules about money: no pod can be made to wait for a key
// that it had last, and that is only reserved for another.
func (l *ledger) checkReservations(t rapid.TB, after *stateCopy) {
	t.Helper()
	for key, name := range l.formerHolders {
		require.Contains(t, []string{"", name}, after.keys[key].GetReservedBy(), "a key is kept from its pod")
	}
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
