package history

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// readAt returns a read of the pod's name at an index.
func readAt(kind Kind, begin, end int, index uint64, h *Holding) Op {
	return Op{Kind: kind, Pod: "p", Outcome: Done, Begin: ms(begin), End: ms(end), Index: index, Held: h, PID: 7}
}

func TestInconsistentReadsAndFencesAreFound(t *testing.T) {
	t.Parallel()
	asked := Op{Kind: Allocate, Pod: "p", UID: "a", Outcome: Unknown, Begin: ms(1), End: ms(2)}
	for name, c := range map[string]struct {
		ops  []Op
		says string // empty: no violation
	}{
		"nothing": {},
		"fine": {
			ops: []Op{
				asked, readAt(StaleRead, 3, 4, 5, nil), readAt(Read, 5, 6, 9, activeHolding("a", 1, "k")),
				readAt(StaleRead, 7, 8, 9, activeHolding("a", 1, "k")),
			},
		},
		"another answer at the index": {
			[]Op{asked, readAt(Read, 3, 4, 9, activeHolding("a", 1, "k")), readAt(StaleRead, 5, 6, 9, nil)},
			"different responses at one index",
		},
		"fence goes back with the index": {
			[]Op{
				asked, readAt(Read, 3, 4, 9, activeHolding("a", 5, "k")),
				readAt(Read, 5, 6, 10, activeHolding("a", 4, "k")),
			},
			"a fence decreased",
		},
		"proof is lost": {
			[]Op{
				asked, readAt(Read, 3, 4, 9, provenHolding("a", 5, "k")),
				readAt(Read, 5, 6, 10, quarantinedHolding("a", 5, "k")),
			},
			"a proof was lost",
		},
		"two at one fence": {
			[]Op{
				asked, readAt(Read, 3, 4, 9, activeHolding("a", 5, "k")),
				readAt(Read, 5, 6, 10, activeHolding("a", 5, "l")),
			},
			"same fence for different allocations",
		},
		"a node forgets": {
			[]Op{asked, readAt(StaleRead, 3, 4, 9, nil), readAt(StaleRead, 5, 6, 8, nil)},
			"the applied index of n1 decreased",
		},
		"at the same time": {ops: []Op{asked, readAt(StaleRead, 3, 6, 9, nil), readAt(StaleRead, 5, 6, 8, nil)}},
		"not the latest": {
			[]Op{asked, {
				Kind: StaleRead, Pod: "q", Outcome: Done, Begin: ms(3), End: ms(4), Index: 9,
			}, readAt(Read, 5, 6, 8, nil)},
			"a linearizable read is outdated",
		},
		"stale may be old": {
			ops: []Op{asked, {
				Kind: StaleRead, Pod: "q", Outcome: Done, Begin: ms(3), End: ms(4), Index: 9,
			}, readAt(StaleRead, 5, 6, 8, nil)},
		},
		"from the future": {
			[]Op{readAt(StaleRead, 0, 0, 9, activeHolding("a", 1, "k")), asked},
			"before the first request",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := CheckReads(c.ops)
			if c.says == "" {
				require.Empty(t, found)
				return
			}
			require.NotEmpty(t, found)
			require.Contains(t, strings.Join(found, "\n"), c.says)
		})
	}
}

func TestViolationsOfOneKindAreLimited(t *testing.T) {
	t.Parallel()
	var ops []Op
	for i := range 20 {
		ops = append(ops, readAt(StaleRead, 10*i, 10*i+1, uint64(100-i), nil))
	}
	found := CheckReads(ops)
	require.Len(t, found, maxOfAKind+1)
	require.Contains(t, found[maxOfAKind], "and 14 more")
}

func TestTwoPodsSigningWithOneKeyAreFound(t *testing.T) {
	t.Parallel()
	s := NewSigning()
	s.Begin("p", "a", []string{"k", "l"}, ms(1))
	s.Begin("p", "a", []string{"k", "l"}, ms(2)) // the same pod again
	s.End("a", ms(3))
	s.Begin("q", "b", []string{"k"}, ms(3))
	require.Empty(t, s.Found())
	s.Begin("r", "c", []string{"l", "k"}, ms(4))
	require.Len(t, s.Found(), 1)
	require.Contains(t, s.Found()[0], "two pods sign with k: UID b of q")
}

func TestRecorderWritesOperations(t *testing.T) {
	t.Parallel()
	r := NewRecorder()
	before := r.Now()
	r.Note(Op{
		Kind:    Read,
		Pod:     "p",
		Outcome: Done,
		Held:    provenHolding("a", 3, "k"),
		Waiting: "b",
		Index:   7,
		Begin:   before,
		End:     r.Now(),
	})
	r.Note(Op{Kind: Release, Pod: "p", UID: "a", Fence: 3, Confirmed: true, Outcome: Unknown, Why: "timeout"})
	require.Len(t, r.Ops(), 2)
	var out bytes.Buffer
	require.NoError(t, r.Write(&out))
	require.Equal(t, 2, strings.Count(out.String(), "\n"))
	require.Contains(t, r.Ops()[0].String(), "resting with proof by a at fence 3: k, b waits at index 7")
	require.Contains(t, r.Ops()[1].String(), "release p uid a fence 3 confirmed at n1: unknown (timeout)")
}
