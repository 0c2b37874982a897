package clouds

import (
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/failpoint"
)

// People fetch several tokens an hour for each cluster, and recording each one would push all other
// records out of the audit log. Therefore only the first token is recorded for each combination of
// person, cloud user and session. The leader tracks this in memory, so a new leader records the
// next token again.

// longestSession is the highest value of --session-duration.
const longestSession = 24 * time.Hour

// peopleClusters is an optional extension of the released interface [Clusters] for signed-in
// people. Teams (cloud users whose identity is a group) do not work without it.
type peopleClusters interface {
	PersonToken(ctx context.Context, row *fsmpb.Certificate, p controller.Person) (string, error)
	SweepSuspendedAfter(ctx context.Context, view *fsm.View, note controller.NoteHolders) []controller.Sweep
}

var _ peopleClusters = (*controller.Controller)(nil)

// token returns a token for the user of the certificate record row. owner is nil unless the caller
// is a person who gets access through that user's identity.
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

// recordOnce calls [recordKubeconfig], unless a disclosure was already recorded for this person,
// user and session.
func (s *Service) recordOnce(c *httpserver.Call, want kubeconfigRequest, got kubeconfigState) (kubeconfigState, error) {
	if want.owner == nil {
		return recordKubeconfig(c, want, got)
	}
	key := fmt.Sprint(c.Caller.Key(), " ", want.owner.SignedIn, " ", got.cloud.GetGeneration())
	if s.recorded.Used(key, failpoint.Now()) {
		return got, nil
	}
	latest, err := recordKubeconfig(c, want, got)
	if err == nil {
		s.recorded.Take(key, failpoint.Now())
	}
	return latest, err
}

// confirmOwner runs after a person's tokens were issued. It confirms that this node is still the
// leader, and that the person was neither suspended nor removed meanwhile. A suspension before this
// check makes the request fail. A later suspension finds the service accounts of the tokens,
// because they already exist.
func confirmOwner(c *httpserver.Call, want kubeconfigRequest) error {
	want.discloses = false
	if _, _, err := findKubeconfig(c, want); err != nil {
		return err
	}
	return c.AdmitAgain()
}

// teamHint tells a person why her session may lack a group. The hint does not depend on the cloud's
// state, because she must not learn whether the cloud exists.
func teamHint(person *access.User, project, cloud string) string {
	if person.Incomplete {
		return "the identity provider did not supply your groups or your address: " +
			"sign in again with keysteward login, and if that does not help, contact an operator"
	}
	if person.OmittedGroups == 0 {
		return "if you have just joined the cloud's team, sign in again with keysteward login"
	}
	return fmt.Sprintf("%d of your groups did not fit into your session: "+
		"to include the groups of this cloud, run keysteward login --prefer-cloud %s/%s",
		person.OmittedGroups, project, cloud)
}
