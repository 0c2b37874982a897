package membership

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// configure gives all nodes their present addresses as --peers and, with a CA, certificates for
// them.
func configure(t *testing.T, ca *pkitest.Authority, list ...*testNode) {
	t.Helper()
	var peers, addresses []string
	for _, p := range list {
		peers = append(peers, p.name+"="+p.address)
		addresses = append(addresses, p.address)
	}
	for _, p := range list {
		p.peers = peers
		if ca != nil {
			host, _, _ := net.SplitHostPort(p.address)
			p.security = &link.Security{Certificates: certificates(t, ca, host), Founders: addresses}
		}
	}
}

// requireStored waits until the configuration and the records of all nodes have their addresses.
func requireStored(t *testing.T, list ...*testNode) {
	t.Helper()
	for _, p := range list {
		eventually(t, "addresses on "+p.name, func() bool {
			return !slices.ContainsFunc(list, func(other *testNode) bool {
				m, _ := p.configuration().Find(other.node.ID())
				return m != node.Member{ID: m.ID, Address: other.address, Voter: true} ||
					p.node.View().Member(m.ID).GetRaftAddress() != other.address
			})
		})
	}
	requireMembers(t, list...)
}

func TestAllMembersMove(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"other hosts", "each other's addresses"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				ca := pkitest.NewAuthority(t, "members")
				names := []string{"east", "south", "west"}
				list := testNodesAt(t, []string{"127.0.31.1", "127.0.31.2", "127.0.31.3"}, names...)
				configure(t, ca, list...)
				bootstrapAll(t, list)
				ids := idsOf(list...)
				next := []string{list[1].address, list[2].address, list[0].address}
				if how == "other hosts" {
					for i, p := range testNodesAt(t, []string{"127.0.32.1", "127.0.32.2", "127.0.32.3"}, names...) {
						next[i] = p.address
					}
				}
				for i, p := range list {
					p.down()
					p.address = next[i]
				}
				configure(t, ca, list...)
				list[0].up()
				requireWaits(t, list[0], "to "+next[0]+": start all nodes with the new addresses in --peers")
				list[1].up()
				list[2].up()
				requireStored(t, list...)
				require.Equal(t, ids, idsOf(list...))
			})
		})
	}
}

// The others keep running with their old --peers.
func TestOneMemberMoves(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		ca := pkitest.NewAuthority(t, "members")
		list := testNodesAt(t, []string{"127.0.33.1", "127.0.33.2", "127.0.33.3"}, "east", "south", "west")
		configure(t, ca, list...)
		bootstrapAll(t, list)
		moved := list[2]
		moveTo := func(host string) {
			moved.down()
			moved.address = testNodesAt(t, []string{host}, "spare")[0].address
			configure(t, ca, list...)
			moved.up()
		}
		moveTo("127.0.33.3") // its certificate is still for the host that the others know
		requireStored(t, list...)

		moveTo("127.0.33.9")
		requireWaits(t, moved, "keysteward cluster join "+moved.address)
		eventually(t, "the operator's word", func() bool {
			_, err := leader(t, list...).cluster.Join(t.Context(),
				node.Requester{Caller: &fsmpb.Caller{Name: "ada", Role: "admin"}}, moved.address)
			return err == nil
		})
		requireStored(t, list...)
	})
}

func TestMemberCannotMoveAnotherToItsOwnHost(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		ca := pkitest.NewAuthority(t, "members")
		list := testNodesAt(t, []string{"127.0.34.1", "127.0.34.2", "127.0.34.3"}, "east", "south", "west")
		configure(t, ca, list...)
		bootstrapAll(t, list)
		east := list[0]
		west := list[2]
		was := list[2].address
		west.down()
		// with a certificate like that of south
		west.address = testNodesAt(t, []string{"127.0.34.2"}, "spare")[0].address
		configure(t, ca, list...)
		west.up()
		eventually(t, "its request is rejected", func() bool {
			return strings.Contains(east.journal.String()+list[1].journal.String(), "is a member at "+was)
		})
		for _, p := range list[:2] {
			_, claimed := p.cluster.protocol.claimedAddresses.Load(west.node.ID())
			m, _ := p.configuration().Find(west.node.ID())
			require.False(t, claimed)
			require.Equal(t, was, m.Address)
		}
	})
}
