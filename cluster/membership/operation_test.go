package membership

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// A failed operation has a second record.
func TestOperationsOfOperatorsAreAudited(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		bootstrapAll(t, list)
		first := leader(t, list...)
		from := first.node.ID()
		eventually(t, "the feature level is raised", func() bool {
			return first.node.View().Meta().GetFeatureLevel() == fsm.FeatureLevel
		})
		eventually(t, "all are known to answer", func() bool { return len(silentOf(first)) == 0 })
		require.NoError(t, errorOnly(first.cluster.Transfer(t.Context(), alice(), "")))
		for _, p := range list {
			eventually(t, "the record on "+p.name, func() bool {
				actions := byOperator(p, from)
				return len(actions) > 0 && actions[0] == "leadership.transfer r1"
			})
		}

		promotion := operation{auditaction.MemberPromote, "n9-00000000", "votes"}
		require.NoError(t, withLeader(t, list, func(l *testNode) error {
			if err := l.cluster.recordOperation(t.Context(), alice(), promotion); err != nil {
				return err
			}
			l.cluster.recordFailure(t.Context(), alice(), promotion,
				node.MembershipErrorf(node.NotCaughtUp, "unreachable"))
			if len(byOperator(l, promotion.object)) < 2 {
				return node.ErrNotLeader
			}
			for a := range l.node.View().Audit(0) {
				if a.GetObject() == promotion.object && a.GetOutcome() != "done" {
					require.Equal(t, "refused: failed", a.GetOutcome())
					require.Contains(t, a.GetDetail(), "unreachable")
				}
			}
			return nil
		}))
	})
}

// The initial members do not run membership's tasks, so the member is not promoted automatically.
func TestPromotionByOperatorIsAudited(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := withOutsider(t)
		initialMembers := list[:3]
		west := list[3]
		eventually(t, "operations can be audited", func() bool {
			return initialMembers[0].node.View().Meta().GetFeatureLevel() == fsm.FeatureLevel
		})
		for _, p := range initialMembers {
			p.stopMembership()
		}
		west.up()
		require.NoError(t, withLeader(t, initialMembers, func(l *testNode) error {
			return errorOnly(l.cluster.Join(t.Context(), alice(), west.address))
		}))
		id := west.node.ID()
		promote := func(l *testNode) error { return l.cluster.Promote(t.Context(), alice(), id) }
		var err error
		eventually(t, "it has caught up", func() bool {
			require.NotContains(t, leader(t, initialMembers...).voters(), id, "promoted automatically")
			err = withLeader(t, initialMembers, promote)
			isMembershipError, is := errors.AsType[*node.MembershipError](err)
			return !is || isMembershipError.Code != node.NotCaughtUp
		})
		require.NoError(t, err)
		for _, p := range list {
			eventually(t, "voter on "+p.name, func() bool { return slices.Contains(p.voters(), id) })
			eventually(t, "the record on "+p.name, func() bool {
				return slices.Contains(byOperator(p, id), "member.promote r1")
			})
		}
		acts := byOperator(leader(t, initialMembers...), id)
		require.NoError(t, withLeader(t, initialMembers, promote), "already a voter")
		require.Equal(t, acts, byOperator(leader(t, initialMembers...), id), "record without a change")
	})
}
