package access

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/textfile"
)

const byOIDC = "oidc"

// SubjectOf returns the OIDC subject of an audit record's caller. It returns "" if the caller did
// not sign in with OIDC.
func SubjectOf(c *fsmpb.Caller) string {
	if c.GetMethod() != byOIDC {
		return ""
	}
	return c.GetCredential()
}

// UserRoles maps users of the OIDC provider to callers:
//
//	{"users":[{"email":"ada@example.org","role":"admin"},
//	          {"group":"staking","role":"operator","namespaces":["staging"]}]}
//
// An entry sets at least one of subject, email and group. It matches a user who has every value
// that the entry sets. The first matching entry applies. If it sets "combine", later matching
// entries add their namespaces, projects or pools to its limit, provided that they have the same
// role and the same single kind of limit. The file is reloaded in the same way as the file of
// [Tokens]. A nil UserRoles matches no user.
type UserRoles struct {
	file *watchedFile[[]userEntry]
}

type userEntry struct {
	Subject    string   `json:"subject"`
	Email      string   `json:"email"`
	Group      string   `json:"group"`
	Role       Role     `json:"role"`
	Namespaces []string `json:"namespaces"`
	Projects   []string `json:"projects"`
	Pools      []string `json:"pools"`
	Combine    bool     `json:"combine"`
}

func (e userEntry) matches(u User) bool {
	subjectFits := e.Subject == "" || e.Subject == u.Subject
	emailFits := e.Email == "" || u.hasEmail(e.Email)
	groupFits := e.Group == "" || slices.Contains(u.Groups, e.Group)
	return subjectFits && emailFits && groupFits
}

// onlyLimit returns the kind of the entry's limit. It returns "" unless the entry has exactly one
// kind. Entries with two kinds of limit cannot be combined, because the union of each kind would
// allow pairs that neither entry does.
func (e userEntry) onlyLimit() string {
	switch all := len(e.Namespaces) + len(e.Projects) + len(e.Pools); all {
	case 0:
		return ""
	case len(e.Namespaces):
		return "namespaces"
	case len(e.Projects):
		return "projects"
	case len(e.Pools):
		return "pools"
	}
	return ""
}

// combinedWith returns e, extended by the namespaces, projects or pools of the later entries that
// match the person.
func (e userEntry) combinedWith(later []userEntry, u User) userEntry {
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	for _, other := range later {
		if other.Role == e.Role && other.onlyLimit() == e.onlyLimit() && other.matches(u) {
			e.Namespaces = union(e.Namespaces, other.Namespaces)
			e.Projects = union(e.Projects, other.Projects)
			e.Pools = union(e.Pools, other.Pools)
		}
	}
	return e
}

// OpenUserRoles reads the OIDC roles file at path, and reloads it when it changes.
func OpenUserRoles(path string, log *slog.Logger) (*UserRoles, error) {
	file, err := watchFile("OIDC roles file", path, log, parseUserRoles)
	if err != nil {
		return nil, fmt.Errorf("invalid OIDC roles file: %w", err)
	}
	return &UserRoles{file: file}, nil
}

func parseUserRoles(data []byte) (none parsedFile[[]userEntry], _ error) {
	var file struct {
		Users []userEntry `json:"users"`
	}
	if err := decodeFile(data, &file); err != nil {
		return none, err
	}
	empty := findEmptyFields(data, "users", "subject", "email", "group")
	for i, e := range file.Users {
		entry := func() string { return fmt.Sprintf("user %d%s", i+1, textfile.ItemLine(data, "users", i)) }
		switch limitsErr := CheckLimits(e.Namespaces, e.Projects, e.Pools); {
		case e.Subject+e.Email+e.Group == "" && empty[i] == "":
			return none, fmt.Errorf("%s: matches everyone: set subject, email or group", entry())
		case slices.ContainsFunc([]string{e.Subject, e.Email, e.Group}, hasOuterSpace):
			return none, fmt.Errorf("%s: remove the spaces around subject, email or group", entry())
		case e.Role != RoleUser && !slices.Contains(Readers.Roles, e.Role):
			return none, fmt.Errorf("%s: role %s must be admin, operator, auditor, viewer or user",
				entry(), textfile.Quote(string(e.Role)))
		case e.Role == RoleUser && len(e.Namespaces)+len(e.Projects)+len(e.Pools) > 0:
			return none, fmt.Errorf("%s: remove namespaces, projects and pools: the role user gets access only "+
				"through the identities listed in logical clouds",
				entry())
		case e.Combine && e.onlyLimit() == "":
			return none, fmt.Errorf(
				"%s: combine needs exactly one of the fields namespaces, projects and pools",
				entry(),
			)
		case limitsErr != nil:
			return none, fmt.Errorf("%s: %w", entry(), limitsErr)
		}
	}
	return parsedFile[[]userEntry]{withoutIgnoredEntries(file.Users, empty), empty.describe(data, "users", "user")}, nil
}

func (r *UserRoles) entries() []userEntry {
	if r == nil {
		return nil
	}
	return r.file.current()
}

func (r *UserRoles) lookup(u User) (_ Caller, found bool) {
	entries := r.entries()
	first := slices.IndexFunc(entries, func(e userEntry) bool { return e.matches(u) })
	if first < 0 {
		return Caller{}, false
	}
	e := entries[first]
	if e.Combine {
		e = e.combinedWith(entries[first+1:], u)
	}
	return Caller{
		Name:       u.name(),
		Role:       e.Role,
		Namespaces: e.Namespaces,
		Projects:   e.Projects,
		Pools:      e.Pools,
		Method:     byOIDC,
		Credential: u.Subject,
		Person:     &u,
	}, true
}

// knownGroups filters the given groups, and keeps only the ones that the roles file mentions.
func (r *UserRoles) knownGroups(groups []string) []string {
	entries := r.entries()
	return slices.DeleteFunc(slices.Clone(groups), func(group string) bool {
		return !slices.ContainsFunc(entries, func(e userEntry) bool { return e.Group == group })
	})
}

func hasOuterSpace(s string) bool { return s != strings.TrimSpace(s) }
