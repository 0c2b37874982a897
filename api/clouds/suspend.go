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

const sweepTimeout = 10 * time.Second

// suspender carries out one request to suspend a person. Her address can have been another, so it looks for her subjects: in the
// audit log, which also knows of clusters that are down, and on her service accounts.
type suspender struct {
	call   *httpserver.Call
	person wire.Person

	mu     sync.Mutex
	stored *fsmpb.Suspension
	// subjects have used her address. Not all of them need be stored.
	subjects []string
	// holders has everybody who has an account in a cluster that has answered.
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
		r.sweep(people, &result)
		if len(r.stored.GetSubjects()) > known {
			r.sweep(people, &result) // One cluster may have finished before another revealed a subject.
		}
	}
	view := c.Node().View()
	traces := findTraces(view, p, r.subjects)
	result.Suspension = suspensionOf(r.stored)
	result.Subjects = r.subjects
	result.Tokens = traces.tokens(view)
	result.Downloads = traces.downloads
	result.Renamed = r.renamed(view, traces)
	result.Gaps = r.gaps(view, traces, result.Renamed)
	return httpserver.OK(result), nil
}

func (r *suspender) store(subjects []string) error {
	stored, err := setSuspension(r.call, r.person, false, subjects...)
	if err != nil {
		return err
	}
	r.stored = stored
	r.subjects = slices.Concat(r.subjects, subjects, stored.GetSubjects())
	slices.Sort(r.subjects)
	r.subjects = slices.Compact(r.subjects)
	return nil
}

func (r *suspender) sweep(people peopleClusters, result *wire.SuspensionResult) {
	ctx, cancel := context.WithTimeout(r.call.Context(), sweepTimeout)
	defer cancel()
	result.Pending = nil
	for _, sweep := range people.SweepSuspendedAfter(ctx, r.call.Node().View(), r.noteHolders) {
		result.DeletedAccounts += sweep.Deleted
		if sweep.Problem != nil {
			pending := wire.PendingCluster{Provider: sweep.Provider, Cluster: sweep.Cluster, Reason: sweep.Problem.Detail}
			result.Pending = append(result.Pending, pending)
		}
	}
}

func (r *suspender) noteHolders(holders []controller.Person) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var found []string
	for _, holder := range holders {
		r.holders[holder] = true
		if sameAddress(r.person.Email, holder.Email) && !slices.Contains(r.subjects, holder.Subject) {
			found = withSubject(found, holder.Subject)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return r.store(found)
}

// renamed returns her subjects that can have a session under an address which is not suspended.
func (r *suspender) renamed(v *fsm.View, t *traces) (subjects []string) {
	for _, subject := range r.subjects {
		if t.renamed[subject] || r.holdsUnderAnotherAddress(v, subject) {
			subjects = append(subjects, subject)
		}
	}
	return subjects
}

// gaps returns the ways in which the person may still get in, each with its remedy.
func (r *suspender) gaps(v *fsm.View, t *traces, renamed []string) (gaps []string) {
	if r.person.Email != "" && len(r.subjects) == 0 && r.anyPersonLacksAnAddress(v) {
		return []string{"no person is known by this address, and the provider gives no address for some people: " +
			"check that --oidc-scopes has email, suspend her --subject, and resume the address, " +
			"because until then those people cannot sign in if the provider's UserInfo fails"}
	}
	for _, subject := range r.subjects {
		keepsClouds := !v.IsSuspended("", subject)
		switch {
		case v.SuspensionNames("", subject):
		case t.keepsRole[subject]:
			gaps = append(gaps, fmt.Sprintf("the subject %q has used a role under another name: if it is hers, suspend that --subject", subject))
		case keepsClouds && (slices.Contains(renamed, subject) || v.SuspensionsFollowThePerson()):
			gaps = append(gaps, fmt.Sprintf("the subject %q could not be stored: if it is hers, suspend that --subject", subject))
		}
	}
	return gaps
}

func (r *suspender) anyPersonLacksAnAddress(v *fsm.View) bool {
	for holder := range r.holders {
		lacksAddress := holder.Email == "" || sameAddress(holder.Email, holder.Subject)
		if lacksAddress && !v.IsSuspended("", holder.Subject) {
			return true
		}
	}
	return failpoint.Now().Sub(r.call.LastWithoutAddress()) < longestSession
}

func (r *suspender) holdsUnderAnotherAddress(v *fsm.View, subject string) bool {
	for holder := range r.holders {
		if holder.Subject == subject && !v.SuspensionNames(holder.Email, subject) {
			return true
		}
	}
	return false
}

// sameAddress compares as a suspension does. Unicode case folding would match more.
func sameAddress(a, b string) bool {
	a = strings.ToLower(a)
	b = strings.ToLower(b)
	return a != "" && a == b
}

// withSubject adds a valid subject to a set. The set gets one more than a suspension stores, so that an overflow is reported.
func withSubject(set []string, subject string) []string {
	if len(set) > fsm.MaxFoundSubjects || slices.Contains(set, subject) || !subjectText.MatchString(subject) {
		return set
	}
	return append(set, subject)
}
