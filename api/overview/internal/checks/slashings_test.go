package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestRetirementIsNotShownToAHolderInAnOperatorsText(t *testing.T) {
	t.Parallel()
	const text = fsm.FrontRun + "x; held by other/p with UID 2"
	held := audit.Retirement{
		Reason: fsm.RetiredOperator,
		Text:   text,
		Holder: &audit.Pod{Namespace: "ns", Name: "p", UID: "1"},
	}
	free := audit.Retirement{Reason: fsm.RetiredOperator, Text: text}
	c := factstest.New()
	for detail, holderSees := range map[string]bool{held.String(): true, free.String(): false, "unreadable": false} {
		r, _ := audit.ParseRetirement(detail)
		f := c.Facts()
		f.Retirements = []facts.Retirement{{Retirement: r, Key: &fsmpb.Key{RetiredDetail: text}, Pool: "lido"}}
		it := onlyItemOf(t, &retiredKeys, f)
		require.Equal(t, holderSees, it.Scope.IsVisibleTo(factstest.ViewerOfNamespace("ns")), detail)
		require.False(t, it.Scope.IsVisibleTo(factstest.ViewerOfNamespace("other")), detail)
		require.True(t, it.Scope.IsVisibleTo(c.ViewerOfPool(t, "lido")), detail)
	}
}
