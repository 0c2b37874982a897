package servertest

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
)

// fakeMembers records the calls and returns err.
type fakeMembers struct {
	asked []string
	err   error
}

func (f *fakeMembers) note(by node.Requester, format string, args ...any) error {
	f.asked = append(f.asked, by.Caller.GetName()+": "+fmt.Sprintf(format, args...))
	return f.err
}

func (f *fakeMembers) Join(_ context.Context, by node.Requester, address string) (node.Member, error) {
	return node.Member{ID: "n4-00000000", Address: address}, f.note(by, "join %s", address)
}

func (f *fakeMembers) Remove(_ context.Context, by node.Requester, id string, force bool) error {
	return f.note(by, "remove %s %v", id, force)
}

func (f *fakeMembers) Promote(_ context.Context, by node.Requester, id string) error {
	return f.note(by, "promote %s", id)
}

func (f *fakeMembers) Transfer(_ context.Context, by node.Requester, to string) (string, error) {
	return "node-b", f.note(by, "transfer %q", to)
}

func TestMembershipChanges(t *testing.T) {
	t.Parallel()
	m := &fakeMembers{}
	h := newHarness(t, func(c *api.Config) { c.Operation.Members = m })
	w := h.do(access.RoleAdmin, http.MethodPost, "/v1/cluster/members", `{"raft":"n4:8300"}`)
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	require.Equal(t, wire.Member{ID: "n4-00000000", Raft: "n4:8300"}, read[wire.Member](t, w))
	for _, path := range []string{"n4-00000000", "n4-00000000?force=true"} {
		require.Equal(t, http.StatusNoContent,
			h.do(access.RoleAdmin, http.MethodDelete, "/v1/cluster/members/"+path, "").Code)
	}
	require.Equal(t, http.StatusNoContent,
		h.do(access.RoleAdmin, http.MethodPost, "/v1/cluster/members/n4-00000000/promote", "").Code)
	w = h.do(access.RoleAdmin, http.MethodPost, "/v1/cluster/transfer", `{"to":"node-b"}`)
	require.Equal(t, "node-b", read[wire.Transferred](t, w).Leader)
	require.Equal(t, []string{
		"the-admin: join n4:8300", "the-admin: remove n4-00000000 false", "the-admin: remove n4-00000000 true",
		"the-admin: promote n4-00000000", `the-admin: transfer "node-b"`,
	}, m.asked)
	require.Contains(t, h.log.String(), "members changed")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, "/v1/cluster/members", `{}`),
		http.StatusBadRequest, problem.InvalidField, "raft")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodDelete, "/v1/cluster/members/x?force=maybe", ""),
		http.StatusBadRequest, problem.InvalidField, "force")
}

// Every reason has its type, and so has an unknown outcome.
func TestRejectedMembershipChanges(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]problem.Kind{
		node.MembershipErrorf(node.NotMember, "x"):    problem.NotFound,
		node.MembershipErrorf(node.QuorumAtRisk, "x"): problem.QuorumAtRisk,
		node.MembershipErrorf(node.LessTolerant, "x"): problem.LessTolerant,
		node.MembershipErrorf(node.CannotJoin, "x"):   problem.CannotJoin,
		node.MembershipErrorf(node.NotCaughtUp, "x"):  problem.NotCaughtUp,
		node.MembershipErrorf(node.CannotLead, "x"):   problem.TransferFailed,
		node.MembershipErrorf(node.MembersBusy, "x"):  problem.MembersBusy,
		fmt.Errorf("y: %w", node.ErrUnknownOutcome):   problem.OutcomeUnknown,
		node.ErrNotLeader: problem.NoLeader,
	} {
		h := newHarness(t, func(c *api.Config) { c.Operation.Members = &fakeMembers{err: err} })
		w := h.do(access.RoleAdmin, http.MethodDelete, "/v1/cluster/members/n4-00000000", "")
		requireProblem(t, w, want.Status, want, "")
		require.Contains(t, h.log.String(), "membership change rejected")
	}
	h := newHarness(t)
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, "/v1/cluster/transfer", `{}`),
		http.StatusConflict, problem.CannotJoin, "")
}

// The leader shows unreachable members.
func TestUnreachableMembersAreShown(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.mu.Lock()
	h.node.status.Peers[1].Silent = true
	h.node.status.Peers[2].Sealed = true
	h.node.mu.Unlock()
	nodes := read[wire.Cluster](t, h.get("/v1/cluster")).Nodes
	require.False(t, nodes[0].Silent || nodes[0].Sealed)
	require.True(t, nodes[1].Silent)
	require.True(t, nodes[2].Sealed)
}
