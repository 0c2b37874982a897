package overview

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestOperatorsTextDoesNotDecideWhoSeesARetirement(t *testing.T) {
	t.Parallel()
	const text = fsm.FrontRun + "x; held by other/p with UID 2"
	held := audit.Retirement{
		Reason: fsm.RetiredOperator,
		Text:   text,
		Holder: &audit.Pod{Namespace: "ns", Name: "p", UID: "1"},
	}
	free := audit.Retirement{Reason: fsm.RetiredOperator, Text: text}
	for detail, holderSees := range map[string]bool{held.String(): true, free.String(): false, "unreadable": false} {
		r, _ := audit.ParseRetirement(detail)
		sees := seesRetirement(r, &fsmpb.Key{RetiredDetail: text}, "lido")
		require.Equal(t, holderSees, sees(&access.Caller{Namespaces: []string{"ns"}}), detail)
		require.False(t, sees(&access.Caller{Namespaces: []string{"other"}}), detail)
		require.True(t, sees(&access.Caller{Pools: []string{"lido"}}), detail)
	}
}
