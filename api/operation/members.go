package operation

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
)

// membersTimeout limits a membership change, including requests to other members.
const membersTimeout = 20 * time.Second

func (s *Service) addMember(c *httpserver.Call, body wire.MemberAddress) (httpserver.Answer, error) {
	if body.Raft == "" {
		return httpserver.Answer{}, problem.BadField("raft", "required")
	}
	return s.changeMembers(c, func(ctx context.Context, by node.Requester) (httpserver.Answer, error) {
		m, err := s.cfg.Members.Join(ctx, by, body.Raft)
		return httpserver.OK(wire.Member{ID: m.ID, Raft: m.Address, Voter: m.Voter}), err
	})
}

func (s *Service) removeMember(c *httpserver.Call) (httpserver.Answer, error) {
	force, err := c.Flag("force")
	if err != nil {
		return httpserver.Answer{}, err
	}
	return s.changeMembers(c, func(ctx context.Context, by node.Requester) (httpserver.Answer, error) {
		return httpserver.Answer{Status: http.StatusNoContent}, s.cfg.Members.Remove(ctx, by, c.Param("id"), force)
	})
}

func (s *Service) promoteMember(c *httpserver.Call) (httpserver.Answer, error) {
	return s.changeMembers(c, func(ctx context.Context, by node.Requester) (httpserver.Answer, error) {
		return httpserver.Answer{Status: http.StatusNoContent}, s.cfg.Members.Promote(ctx, by, c.Param("id"))
	})
}

func (s *Service) transferLeadership(c *httpserver.Call, body wire.Transfer) (httpserver.Answer, error) {
	return s.changeMembers(c, func(ctx context.Context, by node.Requester) (httpserver.Answer, error) {
		leader, err := s.cfg.Members.Transfer(ctx, by, body.To)
		return httpserver.OK(wire.Transferred{Leader: leader}), err
	})
}

// changeMembers runs a membership change and logs its outcome. Rejected changes are logged too,
// because the audit records do not contain them.
func (s *Service) changeMembers(
	c *httpserver.Call, change func(context.Context, node.Requester) (httpserver.Answer, error),
) (httpserver.Answer, error) {
	if s.cfg.Members == nil {
		return httpserver.Answer{}, problem.New(problem.CannotJoin, "this server cannot change members")
	}
	// The change continues if the client disconnects: it must not stop halfway.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), membersTimeout)
	defer cancel()
	a, err := change(ctx, node.Requester{Caller: c.Caller.Proto(), RequestID: c.RequestID()})
	log := c.Log().With("path", c.Request().URL.Path)
	if err != nil {
		log.Warn("membership change rejected", "reason", err)
		return httpserver.Answer{}, membershipProblem(err)
	}
	log.Info("members changed")
	return a, nil
}

// membershipProblem converts a [node.MembershipError] to a problem. It returns other errors
// unchanged.
func membershipProblem(err error) error {
	var k *node.MembershipError
	if !errors.As(err, &k) {
		return err
	}
	known := map[node.MembershipCode]problem.Kind{
		node.NotMember:    problem.NotFound,
		node.QuorumAtRisk: problem.QuorumAtRisk,
		node.LessTolerant: problem.LessTolerant,
		node.CannotJoin:   problem.CannotJoin,
		node.NotCaughtUp:  problem.NotCaughtUp,
		node.CannotLead:   problem.TransferFailed,
		node.MembersBusy:  problem.MembersBusy,
	}
	return problem.New(known[k.Code], "%s", k.Detail)
}
