package history

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const judgeTime = 20 * time.Second

func ms(n int) time.Duration { return time.Duration(n) * time.Millisecond }

// script builds a history of sequential operations, unless a method says otherwise.
type script struct{ ops []Op }

func (s *script) add(o Op) *script {
	if o.End == 0 {
		at := len(s.ops) * 10
		o.Begin = ms(at + 1)
		o.End = ms(at + 9)
	}
	o.Pod = "p"
	if o.Outcome == "" {
		o.Outcome = Done
	}
	s.ops = append(s.ops, o)
	return s
}

func (s *script) violations(t *testing.T, picture string) []string {
	t.Helper()
	found, decided := Linearizable(s.ops, judgeTime, picture)
	require.True(t, decided)
	return found
}

func (s *script) ask(uid string, h *Holding) *script {
	return s.add(Op{Kind: Allocate, UID: uid, Held: h})
}

func (s *script) askUnknown(uid string) *script {
	return s.add(Op{Kind: Allocate, UID: uid, Outcome: Unknown})
}

func (s *script) see(h *Holding) *script { return s.add(Op{Kind: Read, Held: h}) }

func (s *script) seeWaiting(h *Holding) *script {
	return s.add(Op{Kind: Read, Held: h, Waiting: h.UID})
}

func (s *script) free(uid string, fence int64, confirmed bool) *script {
	return s.add(Op{Kind: Release, UID: uid, Fence: fence, Confirmed: confirmed})
}

func (s *script) refused(uid string, fence int64, why string) *script {
	return s.add(Op{Kind: Release, UID: uid, Fence: fence, Outcome: Refused, Why: why})
}

func (s *script) freeUnknown(uid string, fence int64, confirmed bool) *script {
	return s.add(Op{Kind: Release, UID: uid, Fence: fence, Confirmed: confirmed, Outcome: Unknown})
}

func activeHolding(uid string, fence int64, keys ...string) *Holding {
	return &Holding{UID: uid, Fence: fence, Keys: keys}
}

func quarantinedHolding(uid string, fence int64, keys ...string) *Holding {
	return &Holding{UID: uid, Fence: fence, Keys: keys, Resting: true}
}

func provenHolding(uid string, fence int64, keys ...string) *Holding {
	return &Holding{UID: uid, Fence: fence, Keys: keys, Resting: true, Proven: true}
}

func TestLinearizableHistoriesPass(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]*script{
		"nothing": new(script).see(nil),
		"granted at once": new(script).ask("a", activeHolding("a", 1, "k")).ask("a", activeHolding("a", 1, "k")).
			see(activeHolding("a", 1, "k")),
		"granted later": new(script).ask("a", nil).see(nil).see(activeHolding("a", 1, "k")).
			ask("a", activeHolding("a", 1, "k")),
		"granted by an unknown":  new(script).askUnknown("a").see(activeHolding("a", 1, "k")),
		"unknown that never was": new(script).askUnknown("a").see(nil).see(nil),
		"unknown that came late": new(script).askUnknown("a").ask("b", activeHolding("b", 1, "k")).free("b", 1, true).
			see(nil).see(activeHolding("a", 5, "k")),
		"rests and is proven": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, false).
			see(quarantinedHolding("a", 2, "k")).free("a", 2,
			true).see(provenHolding("a", 2, "k")).see(nil),
		"proven at once": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, true).see(nil),
		"comes back": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, false).
			ask("a", activeHolding("a", 3, "k")),
		"comes back with proof": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, true).
			ask("a", activeHolding("a", 3, "k")),
		"tops up": new(script).ask("a", activeHolding("a", 1, "k")).ask("a", nil).
			see(activeHolding("a", 1, "k")).see(activeHolding("a", 4, "k", "l")),
		"the next one": new(script).ask("a", activeHolding("a", 1, "k")).ask("b", nil).free("a", 1, true).
			see(activeHolding("b", 3, "k")),
		"unknown release that was": new(script).ask("a", activeHolding("a", 1, "k")).freeUnknown("a", 1, false).
			see(quarantinedHolding("a", 2, "k")).refused("a", 1,
			StaleFence),
		"unknown release, never": new(script).ask("a", activeHolding("a", 1, "k")).freeUnknown("a", 1, false).
			see(activeHolding("a", 1, "k")),
		"released, then refused": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, true).
			refused("a", 1, NotFound),
		"another pod's": new(script).ask("a", activeHolding("a", 1, "k")).refused("b", 1, NotFound),
		"withdrawn":     new(script).ask("a", nil).free("a", 0, false).see(nil),
		"a refusal that says nil": new(script).add(Op{
			Kind: Allocate, UID: "a", Outcome: Refused, Why: "no-leader",
		}).see(nil),
		"unknown release of nothing": new(script).freeUnknown("a", 1, true).see(nil),
		"topped up, then refused": new(script).ask("a", activeHolding("a", 1, "k")).ask("a", nil).
			refused("a", 1, StaleFence).see(activeHolding("a", 4,
			"k", "l")),
		"tops up an unseen grant": new(script).ask("a", nil).ask("a", nil).seeWaiting(activeHolding("a", 1, "k")).
			seeWaiting(activeHolding("a", 1, "k")).see(activeHolding("a", 4, "k", "l")),
		"a release without a quorum": new(script).ask("a", activeHolding("a", 1, "k")).refused("a", 1, "no-leader").
			see(activeHolding("a", 1, "k")),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Empty(t, s.violations(t, ""))
		})
	}
}

func TestNonLinearizableHistoriesFail(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]*script{
		"waits after its grant": new(script).ask("a", nil).seeWaiting(activeHolding("a", 1, "k")).
			seeWaiting(activeHolding("a", 1, "k")),
		"request that returns": new(script).ask("a", nil).ask("a", nil).see(activeHolding("a", 1, "k")).
			seeWaiting(activeHolding("a", 1, "k")),
		"from nowhere": new(script).see(activeHolding("a", 1, "k")),
		"two holders": new(script).ask("a", activeHolding("a", 1, "k")).ask("b",
			activeHolding("b", 2, "k")),
		"stale read": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, false).
			see(activeHolding("a", 1, "k")),
		"stale read of nothing": new(script).ask("a", activeHolding("a", 1, "k")).see(nil),
		"rest without release": new(script).ask("a", activeHolding("a", 1, "k")).
			see(quarantinedHolding("a", 2, "k")),
		"rest that just ends": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, false).see(nil),
		"next one without proof": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, false).
			ask("b", activeHolding("b", 3, "k")),
		"other keys": new(script).ask("a", activeHolding("a", 1, "k")).see(activeHolding("a", 1, "l")),
		"fewer keys": new(script).ask("a", activeHolding("a", 1, "k", "l")).ask("a",
			activeHolding("a", 2, "k")),
		"fence that goes back": new(script).ask("a", activeHolding("a", 5, "k")).free("a", 5, true).
			ask("b", activeHolding("b", 4, "k")),
		"fence that stays": new(script).ask("a", activeHolding("a", 5, "k")).free("a", 5, false).
			see(quarantinedHolding("a", 5, "k")),
		"lost allocation":       new(script).ask("a", activeHolding("a", 1, "k")).refused("a", 1, NotFound),
		"refused for no reason": new(script).ask("a", activeHolding("a", 1, "k")).refused("a", 1, StaleFence),
		"released with old fence": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, false).
			see(quarantinedHolding("a", 2, "k")).free("a", 1, true),
		"released what is another": new(script).ask("a", activeHolding("a", 1, "k")).free("b", 1, true),
		"another's keys":           new(script).ask("a", activeHolding("b", 1, "k")),
		"granted while it rests": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, false).
			ask("a", quarantinedHolding("a", 2, "k")),
		"waits without asking":     new(script).add(Op{Kind: Read, Waiting: "a"}),
		"another at the fence":     new(script).ask("a", activeHolding("a", 1, "k")).see(activeHolding("b", 1, "k")),
		"rests when it is granted": new(script).ask("a", nil).see(quarantinedHolding("a", 1, "k")),
		"tops up at the fence": new(script).ask("a", activeHolding("a", 1, "k")).ask("a", nil).
			see(activeHolding("a", 1, "k", "l")),
		"tops up without asking": new(script).ask("a", nil).see(activeHolding("a", 1, "k")).
			see(activeHolding("a", 4, "k", "l")),
		"fence that creeps": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, false).
			see(quarantinedHolding("a", 3, "k")).see(quarantinedHolding("a", 4, "k")),
		"withdrawn, never asked":   new(script).free("a", 0, false),
		"granted after withdrawal": new(script).ask("a", nil).free("a", 0, false).see(activeHolding("a", 1, "k")),
		"granted after release": new(script).ask("a", activeHolding("a", 1, "k")).ask("a", nil).free("a", 1, false).
			see(activeHolding("a", 3, "k", "l")),
		"proof forgotten": new(script).ask("a", activeHolding("a", 1, "k")).free("a", 1, true).
			see(quarantinedHolding("a", 2, "k")),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			picture := filepath.Join(t.TempDir(), "history.html")
			found := s.violations(t, picture)
			require.Len(t, found, 2, "what is wrong, and where it is drawn")
			require.Contains(t, found[0], "the history of p is not linearizable")
			require.FileExists(t, picture)
		})
	}
}

// Operations that overlap may have happened in any order.
func TestConcurrentOperations(t *testing.T) {
	t.Parallel()
	s := new(script).ask("a", activeHolding("a", 1, "k"))
	s.add(Op{Kind: Release, UID: "a", Fence: 1, Begin: ms(20), End: ms(60)})
	s.add(Op{Kind: Read, Held: activeHolding("a", 1, "k"), Begin: ms(30), End: ms(40), Client: 2})
	require.Empty(t, s.violations(t, ""), "the read was before the release")
	s.add(Op{Kind: Read, Held: quarantinedHolding("a", 2, "k"), Begin: ms(42), End: ms(44), Client: 2})
	require.Empty(t, s.violations(t, ""), "and this one after it")
	s.add(Op{Kind: Read, Held: activeHolding("a", 1, "k"), Begin: ms(46), End: ms(48), Client: 3})
	require.NotEmpty(t, s.violations(t, ""), "nobody sees it undone")
}

// Pods are checked separately, and stale reads by CheckReads.
func TestOtherPodsDoNotAffectAHistory(t *testing.T) {
	t.Parallel()
	s := new(script).ask("a", activeHolding("a", 1, "k"))
	s.add(Op{Kind: StaleRead})
	s.add(Op{Kind: Read, Outcome: Unknown})
	s.add(Op{Kind: Read})
	s.ops[3].Pod = "q"
	require.Empty(t, s.violations(t, ""))
}
