package checks

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

func TestItemsCountForTheirSubjects(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	first, second := c.ImportKey(), c.ImportKey()
	f := c.Facts()
	f.Cluster.Members[1].Name = "n2"
	summedUp := about(DutiesMissed, "ns/other")
	summedUp.SummedUpIn = new(scope.Pool("alder"))
	list := &List{items: []Item{
		{Kind: MemberUnreachable, Object: "b"},
		{Kind: AttestationUnconfirmed, Object: "n2"},
		{Kind: BeaconNode, Object: "beacon:5052"},
		about(PoolStopped, "n2"),
		about(DutiesMissed, "ns/files"),
		summedUp,
		{Kind: SigningFailed, Scope: scope.PodWithUID("ns", "u\xff")},
		{Kind: SigningPaused, Scope: scope.Key(c.View().Key(first))},
		{Kind: SigningPaused, Scope: scope.Key(c.View().Key(second))},
	}}
	require.Equal(t, map[Subject]int{
		{Kind: MemberUnreachable, Member: "n2"}:                              1,
		{Kind: AttestationUnconfirmed, Member: "n2"}:                         1,
		{Kind: BeaconNode}:                                                   1,
		{Kind: PoolStopped, Pool: "n2"}:                                      1,
		{Kind: DutiesMissed, Pool: "default", Namespace: "ns", Pod: "files"}: 1,
		{Kind: SigningFailed, Namespace: "ns", Pod: "u?"}:                    1,
		{Kind: SigningPaused, Pool: "default"}:                               2,
	}, list.CountsBySubject(f))
}

func TestStoppedPodStaysTheSameSubject(t *testing.T) {
	t.Parallel()
	var r Runner
	subjects := func(f *facts.Facts) map[Subject]int {
		return r.run(f, []*Check{finding(about(SigningFailed, "ns/files"))}).CountsBySubject(f)
	}
	running := factstest.New().Facts()
	stopped := *running
	stopped.View = fsmtest.New("c").View()
	require.Empty(t, stopped.View.PoolsOfPod("ns", "files"))
	for _, f := range []*facts.Facts{running, &stopped, &stopped} {
		require.Equal(t, map[Subject]int{{Kind: SigningFailed, Pool: "default", Namespace: "ns", Pod: "files"}: 1},
			subjects(f))
	}
}

func TestSubjectsAreBounded(t *testing.T) {
	t.Parallel()
	f := factstest.New().Facts()
	list := new(List)
	// Each fault is newer than the one before, and has a name that sorts earlier.
	fail := func(pool string) Subject {
		n := len(list.items)
		pod := strconv.Itoa(9999 - n)
		list.items = append(list.items, Item{
			Kind: DutiesMissed, Scope: scope.PodInPool("ns", pod, pool), Object: pod,
			Since: f.At.Add(time.Duration(n) * time.Second),
		})
		return Subject{Kind: DutiesMissed, Pool: pool, Namespace: "ns", Pod: pod}
	}
	oldest := fail("alder")
	for range 499 {
		fail("alder")
	}
	for i := range 500 {
		fail(fmt.Sprint("pool-", i))
	}
	counts := list.CountsBySubject(f)
	require.Len(t, counts, MaxPerCode+maxWideSubjects+1)
	require.Contains(t, counts, oldest)
	require.Equal(t, 500-MaxPerCode, counts[Subject{Kind: DutiesMissed, Pool: "alder"}])
	require.Contains(t, counts, Subject{Kind: DutiesMissed, Pool: "pool-0"})
	sum := 0
	for _, n := range counts {
		sum += n
	}
	require.Equal(t, list.Counts()[DutiesMissed], sum)
}
