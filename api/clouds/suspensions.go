package clouds

import (
	"cmp"
	"net/http"
	"strings"
	"unicode"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const maxReasonBytes = 200

// SuspensionRoutes returns the operations that suspend people. They also work while logical clouds
// are turned off, because a suspension also bars a person from the web page. Browser sessions
// cannot change suspensions, so that a stolen cookie can neither lock everybody out nor use up the
// maximum number of suspensions.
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
		Email:    s.GetEmail(),
		Subject:  s.GetSubject(),
		Reason:   s.GetReason(),
		By:       s.GetBy(),
		Since:    httpserver.Time(s.GetSinceWallMs()),
		Subjects: s.GetSubjects(),
	}
}

func listSuspensions(c *httpserver.Call) (httpserver.Answer, error) {
	list := wire.Suspensions{Suspensions: []wire.Suspension{}}
	for s := range c.View.Suspensions() {
		list.Suspensions = append(list.Suspensions, suspensionOf(s))
	}
	return httpserver.OK(list), nil
}

func setSuspension(c *httpserver.Call, p wire.Person, lift bool, subjects ...string) (*fsmpb.Suspension, error) {
	if field, fault := checkPerson(p.Email, p.Subject); fault != "" {
		return nil, problem.BadField(field, "%s", fault)
	}
	if len(p.Reason) > maxReasonBytes || strings.ContainsFunc(p.Reason, unicode.IsControl) {
		return nil, problem.BadField("reason", "expected one line of at most %d bytes", maxReasonBytes)
	}
	set := &fsmpb.SetSuspension{Email: strings.ToLower(p.Email), Subject: p.Subject, Reason: p.Reason, Lift: lift}
	set.Subjects = subjects
	return httpserver.ProposeFor[*fsmpb.Suspension](c, fsmpb.NewCommand(set))
}

func resume(c *httpserver.Call, p wire.Person) (httpserver.Answer, error) {
	lifted, err := setSuspension(c, p, true)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if lifted == nil {
		return httpserver.Answer{}, problem.New(problem.NotFound, "there is no suspension for %s: "+
			"see keysteward people list",
			problem.Quote(cmp.Or(p.Email, p.Subject)))
	}
	answer := suspensionOf(lifted)
	answer.SessionsEnded = true
	return httpserver.OK(answer), nil
}
