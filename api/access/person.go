package access

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// User is a person whom the OIDC provider has authenticated.
type User struct {
	Subject string `json:"sub"`
	// Email is empty unless the provider has verified it.
	Email  string   `json:"email,omitempty"`
	Groups []string `json:"groups,omitempty"`
	// UnverifiedEmail is the address that the provider has not verified. It grants nothing, but a suspension matches it.
	UnverifiedEmail string `json:"unverified,omitempty"`
	// Teams and OmittedGroups are set in a session; see teams.go.
	Teams         []byte `json:"teams,omitempty"`
	OmittedGroups int    `json:"omitted,omitempty"`
	// SignedIn tells her sessions apart, also in forwarded requests. It is in nanoseconds since 1970, and 0 up to version 0.6.0.
	SignedIn int64 `json:"at,omitempty"`
	// WantedCloud is PROJECT/NAME of the logical cloud whose groups a new session must hold. It can be empty.
	WantedCloud string `json:"-"`
}

var notInUserName = regexp.MustCompile(`[^A-Za-z0-9._:@/+|-]`)

// name returns the user's email address or subject in a form that is safe for logs and audit records.
func (u User) name() string {
	const most = 128
	name := notInUserName.ReplaceAllString(cmp.Or(u.Email, u.Subject), "_")
	return name[:min(len(name), most)]
}

// hasEmail ignores letter case. Unicode case folding would also match different addresses, such as those with σ and with ς. The
// lengths are compared because the Kelvin sign has the letter k as its lower case.
func (u User) hasEmail(email string) bool {
	own := strings.ToLower(u.Email)
	other := strings.ToLower(email)
	return email != "" && len(email) == len(u.Email) && other == own
}

// Has reports whether an identity names the person, or one of her groups.
func (u User) Has(id *fsmpb.Identity) bool {
	sameSubject := id.GetSubject() != "" && id.GetSubject() == u.Subject
	return sameSubject || u.hasEmail(id.GetEmail()) || u.isIn(id.GetGroup())
}

// UsersIn returns the users of a logical cloud whose kubeconfigs are the person's own.
func (u User) UsersIn(cloud *fsmpb.LogicalCloud) []string {
	var users []string
	for user, id := range fsm.People(cloud) {
		if u.Has(id) {
			users = append(users, user)
		}
	}
	return users
}
