package clouds

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/failpoint"
)

// addressRetention is how long an audit record ties an email address to an OIDC subject. The time
// is limited, because an address can be reassigned to another person.
const addressRetention = access.AddressMemory

func ageOf(a *fsmpb.Audit) time.Duration { return failpoint.Now().Sub(time.UnixMilli(a.GetWallMs())) }

// recordedSubjects returns the subjects that appear with this email address in recent audit
// records.
func recordedSubjects(v *fsm.View, email string) (subjects []string) {
	for a := range v.Audit(0) {
		subject := access.SubjectOf(a.GetCaller())
		if subject != "" && sameAddress(email, a.GetCaller().GetName()) && ageOf(a) < addressRetention {
			subjects = withSubject(subjects, subject)
		}
	}
	return subjects
}

// auditTrail is what the audit log says about a suspended person.
type auditTrail struct {
	// names contains every caller name that the person has used, in lower case.
	names     map[string]bool
	downloads []wire.PersonDownloads
	// renamed contains the person's subjects that may still have a session in which neither the
	// name nor the subject is suspended. keepsRole is true for a subject whose role in such a
	// session is not "user".
	renamed, keepsRole map[string]bool
}

func findAuditTrail(v *fsm.View, p wire.Person, subjects []string) *auditTrail {
	t := &auditTrail{names: make(map[string]bool), renamed: make(map[string]bool), keepsRole: make(map[string]bool)}
	t.names[strings.ToLower(cmp.Or(p.Email, p.Subject))] = true
	for a := range v.Audit(0) {
		subject := access.SubjectOf(a.GetCaller())
		isSamePerson := subject != "" && (subject == p.Subject || slices.Contains(subjects, subject))
		if !isSamePerson {
			continue
		}
		name := a.GetCaller().GetName()
		t.names[strings.ToLower(name)] = true
		if ageOf(a) < longestSession && !v.SuspensionNames(name, subject) {
			t.renamed[subject] = true
			t.keepsRole[subject] = t.keepsRole[subject] || a.GetCaller().GetRole() != string(access.RoleUser)
		}
	}
	for a := range v.Audit(0) {
		gotSecret := auditaction.Named(a.GetAction()).Class() == auditaction.Disclosure
		if gotSecret && t.isNamed(a.GetCaller().GetName()) {
			t.addDownloads(wire.PersonDownloads{Caller: a.GetCaller().GetName(), Action: a.GetAction()})
		}
	}
	return t
}

func (t *auditTrail) isNamed(name string) bool { return t.names[strings.ToLower(name)] }

func (t *auditTrail) addDownloads(d wire.PersonDownloads) {
	if !slices.Contains(t.downloads, d) {
		t.downloads = append(t.downloads, d)
	}
}

// tokens returns the access tokens that have one of the person's names, or that a caller with such
// a name has created. A token can create further tokens, which are returned too.
func (t *auditTrail) tokens(v *fsm.View) (list []wire.PersonToken) {
	created := make(map[string][]string)
	for token := range v.Tokens("") {
		creator := strings.ToLower(token.GetCreatedBy())
		created[creator] = append(created[creator], strings.ToLower(token.GetName()))
	}
	creators := make(map[string]bool)
	for queue := slices.Collect(maps.Keys(t.names)); len(queue) > 0; queue = queue[1:] {
		if name := queue[0]; !creators[name] {
			creators[name] = true
			queue = append(queue, created[name]...)
		}
	}
	now := failpoint.Now().UnixMilli()
	for token := range v.Tokens("") {
		expired := token.GetExpiresWallMs() != 0 && token.GetExpiresWallMs() <= now
		if !expired && (t.isNamed(token.GetName()) || creators[strings.ToLower(token.GetCreatedBy())]) {
			list = append(list, wire.PersonToken{
				ID:        token.GetId(),
				Name:      token.GetName(),
				Role:      token.GetRole(),
				CreatedBy: token.GetCreatedBy(),
			})
		}
	}
	return list
}
