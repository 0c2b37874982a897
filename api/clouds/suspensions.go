package clouds

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	sweepTimeout   = 10 * time.Second
	maxReasonBytes = 200
)

// SuspensionRoutes returns the operations that suspend people. They also work while logical clouds are turned off, because a
// suspension bars a person from the page as well. A stolen cookie must not be able to lock everybody out, or to use up the limit.
func (s *Service) SuspensionRoutes() []httpserver.Route {
	const path = "/v1/suspensions"
	op := httpserver.NewRoute
	admins := httpserver.Access{Rule: access.Admins}
	return []httpserver.Route{
		op(http.MethodGet, path, readers.WithSessions(), httpserver.Reads, listSuspensions),
		op(http.MethodPost, path, admins.NoSessions(), httpserver.OnLeader, httpserver.WithBody(s.suspend)),
		op(http.MethodPost, path+"/lift", admins.NoSessions(), httpserver.OnLeader, httpserver.WithBody(resume)),
	}
}

func suspensionOf(s *fsmpb.Suspension) wire.Suspension {
	return wire.Suspension{
		Email: s.GetEmail(), Subject: s.GetSubject(), Reason: s.GetReason(), By: s.GetBy(), Since: httpserver.Time(s.GetSinceWallMs()),
	}
}

func listSuspensions(c *httpserver.Call) (httpserver.Answer, error) {
	list := wire.Suspensions{Suspensions: []wire.Suspension{}}
	for s := range c.View.Suspensions() {
		list.Suspensions = append(list.Suspensions, suspensionOf(s))
	}
	return httpserver.OK(list), nil
}

func setSuspension(c *httpserver.Call, p wire.Person, lift bool) (*fsmpb.Suspension, error) {
	if field, fault := checkPerson(p.Email, p.Subject); fault != "" {
		return nil, problem.BadField(field, "%s", fault)
	}
	if len(p.Reason) > maxReasonBytes || strings.ContainsFunc(p.Reason, unicode.IsControl) {
		return nil, problem.BadField("reason", "expected one line of at most %d bytes", maxReasonBytes)
	}
	set := &fsmpb.SetSuspension{Email: strings.ToLower(p.Email), Subject: p.Subject, Reason: p.Reason, Lift: lift}
	return httpserver.ProposeFor[*fsmpb.Suspension](c, &fsmpb.Command{Body: &fsmpb.Command_SetSuspension{SetSuspension: set}})
}

func (s *Service) suspend(c *httpserver.Call, p wire.Person) (httpserver.Answer, error) {
	stored, err := setSuspension(c, p, false)
	if err != nil {
		return httpserver.Answer{}, err
	}
	result := wire.SuspensionResult{Suspension: suspensionOf(stored)}
	people, knowsPeople := s.clusters.(peopleClusters)
	if !knowsPeople {
		return httpserver.OK(result), nil
	}
	ctx, cancel := context.WithTimeout(c.Context(), sweepTimeout)
	defer cancel()
	for _, sweep := range people.SweepSuspended(ctx, c.Node().View()) {
		result.DeletedAccounts += sweep.Deleted
		for _, holder := range sweep.Holders {
			if p.Email != "" && strings.EqualFold(holder.Email, p.Email) && !slices.Contains(result.Subjects, holder.Subject) {
				result.Subjects = append(result.Subjects, holder.Subject)
			}
		}
		if sweep.Problem != nil {
			pending := wire.PendingCluster{Provider: sweep.Provider, Cluster: sweep.Cluster, Reason: sweep.Problem.Detail}
			result.Pending = append(result.Pending, pending)
		}
	}
	return httpserver.OK(result), nil
}

func resume(c *httpserver.Call, p wire.Person) (httpserver.Answer, error) {
	lifted, err := setSuspension(c, p, true)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if lifted == nil {
		return httpserver.Answer{}, problem.New(problem.NotFound, "no suspension names %s: see keysteward people list",
			problem.Quote(cmp.Or(p.Email, p.Subject)))
	}
	return httpserver.OK(suspensionOf(lifted)), nil
}
