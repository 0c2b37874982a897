package clouds

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/failpoint"
)

const deleteAccountsTimeout = 10 * time.Second

// suspender carries out one request to suspend a person. She may have used other email addresses,
// so the suspender also looks for her OIDC subjects, which do not change. It searches her service
// accounts in the Kubernetes clusters, and the audit log, which helps even if a cluster is down.
type suspender struct {
	call   *httpserver.Call
	person wire.Person

	mu     sync.Mutex
	stored *fsmpb.Suspension
	// subjects lists the subjects that have used her address. The stored suspension may lack some
	// of them.
	subjects []string
	// holders contains everybody who has a service account in one of the clusters that have
	// answered.
	holders map[controller.Person]bool
}

func (s *Service) suspend(c *httpserver.Call, p wire.Person) (httpserver.Answer, error) {
	if err := s.refuseLockout(c, p); err != nil {
		return httpserver.Answer{}, err
	}
	r := &suspender{call: c, person: p, holders: make(map[controller.Person]bool)}
	if err := r.store(recordedSubjects(c.Node().View(), p.Email)); err != nil {
		return httpserver.Answer{}, err
	}
	var result wire.SuspensionResult
	if people, knowsPeople := s.clusters.(peopleClusters); knowsPeople {
		known := len(r.stored.GetSubjects())
		r.deleteAccounts(people, &result)
		if len(r.stored.GetSubjects()) > known {
			// One cluster may have finished before another revealed a subject.
			r.deleteAccounts(people, &result)
		}
	}
	view := c.Node().View()
	trail := findAuditTrail(view, p, r.subjects)
	result.Suspension = suspensionOf(r.stored)
	result.Subjects = r.subjects
	result.Tokens = trail.tokens(view)
	result.Downloads = trail.downloads
	result.Renamed = r.renamedSubjects(view, trail)
	result.Gaps = r.remainingAccess(view, trail)
	return httpserver.OK(result), nil
}

func (s *suspender) store(subjects []string) error {
	stored, err := setSuspension(s.call, s.person, false, subjects...)
	if err != nil {
		return err
	}
	s.stored = stored
	s.subjects = slices.Concat(s.subjects, subjects, stored.GetSubjects())
	slices.Sort(s.subjects)
	s.subjects = slices.Compact(s.subjects)
	return nil
}

func (s *suspender) deleteAccounts(people peopleClusters, result *wire.SuspensionResult) {
	ctx, cancel := context.WithTimeout(s.call.Context(), deleteAccountsTimeout)
	defer cancel()
	result.Pending = nil
	for _, deletion := range people.SweepSuspendedAfter(ctx, s.call.Node().View(), s.recordHolders) {
		result.DeletedAccounts += deletion.Deleted
		if deletion.Problem != nil {
			pending := wire.PendingCluster{
				Provider: deletion.Provider,
				Cluster:  deletion.Cluster,
				Reason:   deletion.Problem.Detail,
			}
			result.Pending = append(result.Pending, pending)
		}
	}
}

func (s *suspender) recordHolders(holders []controller.Person) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var found []string
	for _, holder := range holders {
		s.holders[holder] = true
		if sameAddress(s.person.Email, holder.Email) && !slices.Contains(s.subjects, holder.Subject) {
			found = withSubject(found, holder.Subject)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return s.store(found)
}

// renamedSubjects returns those of the person's subjects that may have a session under an address
// that is not suspended.
func (s *suspender) renamedSubjects(v *fsm.View, t *auditTrail) (subjects []string) {
	for _, subject := range s.subjects {
		if t.renamed[subject] || s.hasAccountUnderAnotherAddress(v, subject) {
			subjects = append(subjects, subject)
		}
	}
	return subjects
}

// remainingAccess returns the ways in which the person may still have access, each with its remedy.
func (s *suspender) remainingAccess(v *fsm.View, t *auditTrail) (gaps []string) {
	if s.person.Email != "" && len(s.subjects) == 0 && s.anyPersonLacksAnAddress(v) {
		return []string{"no known person has this email address, and the identity provider returns no address for " +
			"some people. Check that --oidc-scopes includes email, suspend the person with --subject, and " +
			"then lift the suspension of the address. Until then, people without an address cannot sign in " +
			"while the provider's UserInfo endpoint fails"}
	}
	for _, subject := range s.subjects {
		switch {
		case v.SuspensionNames("", subject):
			// The subject itself is suspended, so no access remains.
		case t.keepsRole[subject]:
			gaps = append(gaps, fmt.Sprintf(
				"the subject %q has used a role under another name: "+
					"if it is the same person, suspend it with --subject",
				subject))
		case !v.IsSuspended("", subject):
			gaps = append(gaps,
				fmt.Sprintf("the subject %q could not be stored: "+
					"if it is the same person, suspend it with --subject", subject))
		}
	}
	return gaps
}

func (s *suspender) anyPersonLacksAnAddress(v *fsm.View) bool {
	for holder := range s.holders {
		lacksAddress := holder.Email == "" || sameAddress(holder.Email, holder.Subject)
		if lacksAddress && !v.IsSuspended("", holder.Subject) {
			return true
		}
	}
	return failpoint.Now().Sub(s.call.LastWithoutAddress()) < longestSession
}

func (s *suspender) hasAccountUnderAnotherAddress(v *fsm.View, subject string) bool {
	for holder := range s.holders {
		if holder.Subject == subject && !v.SuspensionNames(holder.Email, subject) {
			return true
		}
	}
	return false
}

// sameAddress compares email addresses in lower case, as a suspension does. Unicode case folding
// would match more addresses.
func sameAddress(a, b string) bool {
	a = strings.ToLower(a)
	b = strings.ToLower(b)
	return a != "" && a == b
}

// withSubject adds a valid subject to a set. The set can hold one more subject than a suspension
// can store, so that an overflow is noticed and reported.
func withSubject(set []string, subject string) []string {
	if len(set) > fsm.MaxFoundSubjects || slices.Contains(set, subject) || !subjectPattern.MatchString(subject) {
		return set
	}
	return append(set, subject)
}
