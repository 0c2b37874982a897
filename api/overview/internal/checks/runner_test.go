package checks

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
)

// finding returns a check that always finds the items.
func finding(items ...Item) *Check {
	return &Check{Find: func(*facts.Facts) []Item { return slices.Clone(items) }}
}

func TestGracePeriodBeginsAgainAfterAProblemHasEnded(t *testing.T) {
	t.Parallel()
	f := factstest.New().Facts()
	start := f.At
	var r Runner
	runAt := func(after time.Duration, checks ...*Check) *Item {
		f.At = start.Add(after)
		return r.run(f, checks).First(MemberClock)
	}
	problem := finding(Item{Kind: MemberClock, Grace: time.Minute})
	require.Nil(t, runAt(0, problem))
	require.Nil(t, runAt(time.Minute-1, problem))
	require.Equal(t, start, runAt(time.Minute, problem).Since)
	require.Nil(t, runAt(2*time.Minute))
	require.Nil(t, runAt(3*time.Minute, problem))
	require.NotNil(t, runAt(4*time.Minute, problem))
}

func TestRestartedMemberLearnsSinceWhenKeysAreUnserved(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	dead := []*Check{finding(Item{Kind: KeysUnserved, Title: "main", Grace: time.Minute})}
	var old, restarted Runner
	before := c.Facts()
	before.At = before.At.Add(-time.Hour)
	require.Nil(t, old.run(before, dead).First(KeysUnserved))

	f := c.Facts(facts.Report{Sightings: old.Hints(before.At, before.Epoch).Sightings})
	require.Equal(t, before.At, restarted.run(f, dead).First(KeysUnserved).Since)
	restarted.run(f, nil)
	require.Empty(t, restarted.Hints(f.At, f.Epoch).Sightings, "an ended problem is not passed on")
}

func TestCheckWithScanRunsOncePerScan(t *testing.T) {
	t.Parallel()
	runs := 0
	check := &Check{WithScan: true, Find: func(*facts.Facts) []Item {
		runs++
		return []Item{{Kind: PodWaiting}}
	}}
	c := factstest.New()
	first := c.Facts()
	var r Runner
	for _, f := range []*facts.Facts{first, first, c.Facts()} {
		require.Len(t, slices.Collect(r.run(f, []*Check{check}).All()), 1)
	}
	require.Equal(t, 2, runs)
	require.Equal(t, 1, r.Hints(first.At, first.Epoch).ScanItems)
}

func TestItemBelongsToItsScopeAndNotToItsObject(t *testing.T) {
	t.Parallel()
	f := factstest.New().Facts()
	f.BroadGrants = []access.BroadGrant{{Rule: "ns/files", Pools: []string{"a", "b"}}}
	ofPod := finding(Item{Kind: SigningFailed, Scope: scope.PodWithUID("", "ns-files")})
	list := new(Runner).run(f, []*Check{&broadGrants, ofPod})
	require.Equal(t, "ns/files", list.First(AccessSpansPools).Object, "it names a service account")
	require.Equal(t, []*Item{list.First(SigningFailed)}, list.AboutPod(factstest.Pod("ns", "files")))
}
