package clouds

import (
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/failpoint"
)

// People fetch several tokens an hour for each cluster, which would push all else out of the audit
// log. So only the first one of a person, a cloud's user and a session is recorded. The leader
// remembers that in memory, and another leader records it again.

// longestSession is the highest value of --session-duration.
const longestSession = 24 * time.Hour

// peopleClusters has the methods for people, which came after [Clusters] was released. Without them
// there are no teams.
type peopleClusters interface {
	PersonToken(ctx context.Context, row *fsmpb.Certificate, p controller.Person) (string, error)
	SweepSuspendedAfter(ctx context.Context, view *fsm.View, note controller.NoteHolders) []controller.Sweep
}

var _ peopleClusters = (*controller.Controller)(nil)

// token returns a token of the row's user. owner is nil unless the caller has that user through an
// identity.
func (s *Service) token(
	ctx context.Context, cloud *fsmpb.LogicalCloud, row *fsmpb.Certificate, owner *access.User,
) (string, error) {
	people, knowsPeople := s.clusters.(peopleClusters)
	switch {
	case owner != nil && knowsPeople:
		p := controller.Person{Subject: owner.Subject, Email: owner.Address(), EmailVerified: owner.Email != ""}
		return people.PersonToken(ctx, row, p)
	case owner != nil && fsm.IsTeam(cloud, row.GetGeneration()):
		return "", problem.New(problem.NotFound, "this server does not support teams")
	}
	return s.clusters.Token(ctx, row)
}

// recordOnce is [recordKubeconfig], unless the audit log already has this person's token.
func (s *Service) recordOnce(c *httpserver.Call, want kubeconfigRequest, got kubeconfigState) (kubeconfigState, error) {
	if want.owner == nil {
		return recordKubeconfig(c, want, got)
	}
	key := fmt.Sprint(c.Caller.Key(), " ", want.owner.SignedIn, " ", got.cloud.GetGeneration())
	if s.recorded.Used(key, failpoint.Now()) {
		return got, nil
	}
	now, err := recordKubeconfig(c, want, got)
	if err == nil {
		s.recorded.Take(key, failpoint.Now())
	}
	return now, err
}

// confirmOwner runs after a person's tokens were issued. It proves that this node still leads, and
// that she was neither suspended nor removed meanwhile. So a suspension either withholds the
// tokens, or comes later and finds their accounts.
func confirmOwner(c *httpserver.Call, want kubeconfigRequest) error {
	want.discloses = false
	if _, _, err := findKubeconfig(c, want); err != nil {
		return err
	}
	return c.AdmitAgain()
}

// teamHint tells a person why her session may lack a group. It does not depend on the cloud, whose
// existence she must not learn.
func teamHint(person *access.User, project, cloud string) string {
	if person.Incomplete {
		return "the identity provider did not give your groups or your address: sign in again with keysteward login, " +
			"and if that does not help, tell an operator"
	}
	if person.OmittedGroups == 0 {
		return "if you have just joined its team, sign in again with keysteward login"
	}
	return fmt.Sprintf("%d of your groups did not fit into your session: "+
		"to get this cloud's, run keysteward login --prefer-cloud %s/%s",
		person.OmittedGroups, project, cloud)
}
