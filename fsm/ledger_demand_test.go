package fsm

import (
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
	keys    map[string]bool
}

// lose counts the keys that a retirement takes from pods. It runs before they are marked as
// retired.
func (l *ledger) lose(c *fsmpb.RetireKeys, before *stateCopy) {
	if before.meta.GetFeatureLevel() < DefaultsLevel {
		return
	}
	for name, a := range before.allocations {
		gone := slices.DeleteFunc(slices.Clone(a.GetKeys()), func(key []byte) bool {
			return !slices.ContainsFunc(c.GetPubkeys(), func(other []byte) bool { return slices.Equal(key, other) })
		})
		if len(gone) == 0 {
			continue
		}
		if l.lost[name] == nil {
			l.lost[name] = &lostByPod{keys: map[string]bool{}}
		}
		lost := l.lost[name]
		lost.ordered = max(lost.ordered, max(len(a.GetKeys()), int(before.requests[name].GetKeys()))+lost.count)
		lost.count += len(gone)
		for _, key := range gone {
			lost.keys[string(key)] = true
		}
	}
}

func (l *ledger) getBack(pubkey string) {
	for _, lost := range l.lost {
		if lost.keys[pubkey] && lost.count > 0 {
			lost.count--
			delete(lost.keys, pubkey)
		}
	}
}

func (l *ledger) clearLost(c *fsmpb.ClearLostKeys) {
	if lost := l.lost[c.GetNamespace()+"/"+c.GetPod()]; lost != nil && lost.count > 0 {
		lost.count = 0
		clear(lost.keys)
	}
}

// subtractLost returns the command for the keys that the pod must get.
func (l *ledger) subtractLost(c *fsmpb.Command) *fsmpb.Command {
	asked := allocateOf(c)
	name := asked.GetPod().FullName()
	lost := l.lost[name]
	if asked == nil || lost == nil {
		return c
	}
	if lowered := lost.ordered - int(asked.GetKeys()); lowered > 0 {
		lost.count -= lowered
		lost.ordered -= lowered
	}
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
func (l *ledger) checkLost(t rapid.TB, c *fsmpb.Command, before, after *stateCopy) {
	t.Helper()
	counts := map[string]int{}
	for name, lost := range l.lost {
		lost.ordered = max(lost.ordered, len(after.allocations[name].GetKeys())+lost.count)
		if lost.count > 0 {
			counts[name] = lost.count
		}
		if r := after.requests[name]; r != nil {
			require.Equal(t, l.stillWanted(c, name, before, r.GetKeys()), r.GetKeys(), "a lost key is replaced")
		}
	}
	stored := map[string]int{}
	for name, lost := range after.lost {
		stored[name] = int(lost.GetCount())
	}
	require.Equal(t, counts, stored, "the counts of lost keys")
}

// stillWanted returns what remains of a pod's request for this many keys after the command.
func (l *ledger) stillWanted(c *fsmpb.Command, name string, before *stateCopy, keys uint32) uint32 {
	a := before.allocations[name]
	if lost := l.lost[name]; lost != nil && c.GetRetireKeys() != nil && len(l.alive(a)) < len(a.GetKeys()) {
		return min(before.requests[name].GetKeys(), uint32(lost.ordered-lost.count))
	}
	return keys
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
