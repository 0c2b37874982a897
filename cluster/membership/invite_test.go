package membership

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// The other members keep running with their old --peers, and do not admit the new host.
func TestNewMachineTakesNameOfRemovedMember(t *testing.T) {
	t.Parallel()
	names := []string{"east", "south", "west"}
	for lost, name := range names[:2] {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				ca := pkitest.NewAuthority(t, "members")
				list := testNodesAt(t, []string{"127.0.37.1", "127.0.37.2", "127.0.37.3"}, names...)
				configure(t, ca, list...)
				bootstrapAll(t, list)
				lostID := list[lost].node.ID()
				list[lost].down()
				others := slices.Delete(slices.Clone(list), lost, lost+1)
				successor := testNodesAt(t, []string{"127.0.37.9"}, name)[0]
				successor.invited = true
				list[lost] = successor
				configure(t, ca, list...)
				successor.up()

				join := func(l *testNode) error {
					return errorOnly(l.cluster.Join(t.Context(), alice(), successor.address))
				}
				requireMembershipError(t, withLeader(t, others, join), node.CannotJoin, "cluster remove "+lostID)
				require.NoError(t, withLeader(t, others, func(l *testNode) error {
					return l.cluster.Remove(t.Context(), alice(), lostID, false)
				}))
				require.NoError(t, withLeader(t, others, join))
				requireMembers(t, list...)
			})
		})
	}
}

func TestInvitedNodeNeverBootstraps(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		names   []string
		invited int
	}{
		"the only node":  {[]string{"n1"}, 0},
		"the first node": {[]string{"n1", "n2", "n3"}, 0},
		"the last node":  {[]string{"n1", "n2", "n3"}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				list := testNodes(t, c.names...)
				invited := list[c.invited]
				invited.invited = true
				for _, p := range list {
					p.up()
				}
				for _, p := range list {
					requireWaits(t, p, "a node with --invited only joins an existing cluster")
				}
				require.NoError(t, invited.cluster.CheckBootstrap(t.Context()))
				never(t, func() bool {
					return slices.ContainsFunc(list, func(p *testNode) bool { return p.node.HasState() })
				}, 5*time.Second, bootstrapInterval)

				invited.down()
				invited.invited = false
				invited.up()
				requireMembers(t, list...)
			})
		})
	}
}

func TestInvitedNodeRejoinsByItselfAfterDiskLoss(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		bootstrapAll(t, list)
		list[0].invited = true
		list[0].wipe()
		requireMembers(t, list...)
	})
}
