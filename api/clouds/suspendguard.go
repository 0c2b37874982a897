package clouds

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	controller "github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/failpoint"
)

// While any email address is suspended, a person whose address is unknown cannot sign in if the
// identity provider's UserInfo endpoint fails (see package signin). With a provider that never
// supplies addresses, such a suspension could lock everybody out, so this file refuses it.
//
// A suspension is urgent, however, so it is allowed if there is any sign that the provider supplies
// addresses. It is also allowed if the address is known to be the person's subject, because
// matching a subject needs no UserInfo.

// holdersTimeout limits the wait for the clusters, because it delays the suspension.
const holdersTimeout = 3 * time.Second

// refuseLockout refuses a new suspension of an address if that would lock other people out.
func (s *Service) refuseLockout(c *httpserver.Call, p wire.Person) error {
	view := c.Node().View()
	_, invalid := checkPerson(p.Email, p.Subject)
	if p.Email == "" || invalid != "" || view.SuspensionNames(p.Email, "") {
		return nil
	}
	isSubject := access.IsOnlySubject(p.Email, recordedSubjects(view, p.Email))
	if isSubject || !s.givesNoAddresses(c, view) {
		return nil
	}
	return problem.New(problem.WrongState, "%s was not suspended: the identity provider returns no email "+
		"addresses, so suspending an address would block all sign-ins whenever the provider's UserInfo "+
		"endpoint fails. Suspend the person's subject instead, with keysteward people suspend --subject "+
		"SUBJECT. You can find the subject at the provider, or as the caller in keysteward audit list",
		problem.Quote(p.Email))
}

func (s *Service) givesNoAddresses(c *httpserver.Call, view *fsm.View) bool {
	isRecent := func(t time.Time) bool { return failpoint.Now().Sub(t) < addressRetention }
	seen := c.Addresses()
	hasPeople, hasAddresses := recordedPeople(view)
	switch {
	case seen.AreGiven() || hasAddresses:
		return false
	case isRecent(seen.Lacking):
		return isRecent(seen.Unknown)
	}
	// No member has served a person since the members last started. Audit records omit unverified
	// addresses, so check the service accounts too, which include them.
	return hasPeople && s.holdersLackAddresses(c.Context(), view)
}

// recordedPeople reports whether recent audit records have people as callers, and whether any of
// these people has an email address.
func recordedPeople(v *fsm.View) (hasPeople, hasAddresses bool) {
	for a := range v.Audit(0) {
		subject := access.SubjectOf(a.GetCaller())
		if subject == "" || ageOf(a) >= addressRetention {
			continue
		}
		// A person without an address is recorded under her subject, which can have an @ too.
		if name := a.GetCaller().GetName(); name != subject && strings.Contains(name, "@") {
			return true, true
		}
		hasPeople = true
	}
	return hasPeople, false
}

// holdersLackAddresses reports whether some people have service accounts, and none of these people
// has an email address.
func (s *Service) holdersLackAddresses(ctx context.Context, view *fsm.View) bool {
	people, knowsPeople := s.clusters.(peopleClusters)
	if !knowsPeople {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, holdersTimeout)
	defer cancel()
	var mu sync.Mutex
	var all []controller.Person
	people.SweepSuspendedAfter(ctx, view, func(holders []controller.Person) error {
		mu.Lock()
		defer mu.Unlock()
		all = append(all, holders...)
		return nil
	})
	return len(all) > 0 && !slices.ContainsFunc(all, func(holder controller.Person) bool { return holder.Email != "" })
}
