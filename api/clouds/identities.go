package clouds

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// An identity ties a user of a logical cloud to people who sign in with OpenID Connect. It names
// one person by email address or subject, or a team by its group.

var (
	// emailPattern excludes text that is often copied along with an address: a name, "mailto:", a
	// second address, or an invisible character.
	emailPattern = regexp.MustCompile(`^[^@<>,;:*\pZ\pC]+@[\pL\pN._-]+$`)
	// subjectPattern follows OpenID Connect Core, section 2: at most 255 characters of ASCII.
	subjectPattern  = regexp.MustCompile(`^[!-~]([ -~]{0,253}[!-~])?$`)
	teamNamePattern = regexp.MustCompile(`^[A-Za-z0-9][\w.@+-]*$`)
	// groupPattern allows paths and distinguished names, but no invisible character and no space at
	// either end.
	groupPattern = regexp.MustCompile(`^[^\pZ\pC](( |[^\pZ\pC])*[^\pZ\pC])?$`)
)

// readIdentities returns nil if the field is absent or null, which makes the state machine keep the
// cloud's identities.
func readIdentities(c *httpserver.Call, spec *jsonbody.Object, k *fsmpb.LogicalCloud) *fsmpb.Identities {
	stored := c.Node().View().Cloud(k.GetProject(), k.GetMetadata().GetName())
	given := spec.Has("identities")
	all := spec.Object("identities")
	entries := all.ObjectMap()
	if entries == nil {
		if given && stored == nil {
			spec.Fail("identities",
				"empty, so users would get long-lived credentials instead of signing in: "+
					"give it a value, or omit the field")
		}
		return nil
	}
	old := stored.GetIdentities().GetUsers()
	users := make(map[string]*fsmpb.Identity)
	for user, entry := range entries {
		if user != k.GetUser() && !slices.Contains(k.GetUsers(), user) {
			all.Fail(problem.QuoteName(user), "not among the cloud's users: add the user, or remove the identity")
			return nil
		}
		users[user] = readIdentity(entry)
		if users[user].GetGroup() != "" && !teamNamePattern.MatchString(user) {
			all.Fail(problem.QuoteName(user), "the name must be safe to type in a shell: "+
				"start with a letter or digit, and use only letters, digits and . _ @ + -")
		}
		if old[user] == nil && !c.OffersOIDC() {
			all.Fail(problem.QuoteName(user),
				"an identity replaces the user's credentials with sign-in, but sign-in is not configured: first "+
					"set --oidc-issuer on the servers")
		}
	}
	return &fsmpb.Identities{Users: users}
}

const maxGroupBytes = 255

func readIdentity(o *jsonbody.Object) *fsmpb.Identity {
	o.RefuseEmpty("suspended", "the person would not be suspended and would have access")
	id := &fsmpb.Identity{
		Email:     o.Text("email"),
		Subject:   o.Text("subject"),
		Group:     o.Text("group"),
		Suspended: o.Flag("suspended"),
	}
	_ = o.Finish(true)
	group := id.GetGroup()
	switch {
	case (id.GetEmail()+id.GetSubject() == "") == (group == ""):
		o.Fail("email", "specify exactly one of email, subject and group")
	case group == "":
		if field, fault := checkPerson(id.GetEmail(), id.GetSubject()); fault != "" {
			o.Fail(field, "%s", fault)
		}
	case len(group) > maxGroupBytes || !groupPattern.MatchString(group):
		o.Fail("group", "%s: expected at most %d bytes of visible characters, without spaces around them",
			problem.Quote(group), maxGroupBytes)
	}
	return id
}

// checkPerson returns the invalid field and the reason, or two empty strings if all is valid.
func checkPerson(email, subject string) (field, fault string) {
	switch {
	case (email == "") == (subject == ""):
		return "email", "specify either email or subject"
	case email != "" && !isEmailAddress(email):
		return "email", problem.Quote(email) + ": expected a single plain address, such as alice@example.org"
	case subject != "" && !subjectPattern.MatchString(subject):
		return "subject", problem.Quote(subject) + ": expected at most 255 ASCII characters, without spaces around them"
	}
	return "", ""
}

// isEmailAddress checks the lengths outside of emailPattern. A counted repetition such as {1,64}
// would make the compiled pattern contain one copy of the Unicode tables for each position.
func isEmailAddress(text string) bool {
	const (
		maxName   = 64
		maxDomain = 190
	)
	name, domain, _ := strings.Cut(text, "@")
	fits := utf8.RuneCountInString(name) <= maxName && utf8.RuneCountInString(domain) <= maxDomain
	return fits && emailPattern.MatchString(text)
}

func identitiesOf(k *fsmpb.LogicalCloud) map[string]wire.CloudIdentity {
	if k.GetIdentities() == nil {
		return nil
	}
	all := make(map[string]wire.CloudIdentity)
	for user, id := range k.GetIdentities().GetUsers() {
		all[user] = wire.CloudIdentity{
			Email:     id.GetEmail(),
			Subject:   id.GetSubject(),
			Group:     id.GetGroup(),
			Suspended: id.GetSuspended(),
		}
	}
	return all
}

// identitiesIn returns the identities of a cloud's settings by user.
func identitiesIn(s *fsmpb.CloudSettings) map[string]*fsmpb.Identity {
	all := make(map[string]*fsmpb.Identity)
	for _, u := range s.GetUsers() {
		if u.GetIdentity() != nil {
			all[u.GetName()] = u.GetIdentity()
		}
	}
	return all
}
