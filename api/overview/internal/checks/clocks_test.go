package checks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/api/wire"
)

func TestClockOfAMember(t *testing.T) {
	t.Parallel()
	suspectsB := facts.Report{SuspectClocks: map[string]time.Duration{"b": -7 * time.Second}}
	t.Run("differs", func(t *testing.T) {
		t.Parallel()
		it := onlyItemOf(t, &memberClocks, factstest.New().Facts(suspectsB))
		require.Equal(t, "b", it.Object)
		require.Contains(t, it.Text, "7s behind a")
		require.False(t, it.Scope.IsVisibleTo(factstest.ViewerOfNamespace("ns")))
	})
	t.Run("is not reported while the member is unreachable", func(t *testing.T) {
		t.Parallel()
		f := factstest.New().Facts(suspectsB)
		f.Cluster.Members[1].State = wire.MemberStateUnreachable
		require.Empty(t, itemsOf(t, &memberClocks, f))
	})
}
