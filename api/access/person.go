package access

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// User is a person whom the OIDC provider has authenticated.
type User struct {
	Subject string `json:"sub"`
	// Email is empty unless the provider has verified the address.
	Email  string   `json:"email,omitempty"`
	Groups []string `json:"groups,omitempty"`
	// UnverifiedEmail is the address that the provider has not verified. It grants nothing, but a
	// suspension matches it.
	UnverifiedEmail string `json:"unverified,omitempty"`
	// Teams and OmittedGroups are set in a session; see teams.go.
	Teams         []byte `json:"teams,omitempty"`
	OmittedGroups int    `json:"omitted,omitempty"`
	// SignedIn is the time of the sign-in, in nanoseconds since 1970. It distinguishes the person's
	// sessions, even in forwarded requests.
	SignedIn int64 `json:"at,omitempty"`
	// ResumeStamp is the value of [fsm.View.ResumeStamp] at the sign-in. If that value has grown
	// since, a suspension has ended this session.
	ResumeStamp int64 `json:"resumed,omitempty"`
	// Incomplete means that the provider omitted, or failed to deliver, a claim that logical clouds
	// use to identify people.
	Incomplete bool `json:"incomplete,omitempty"`
	// AddressUnknown means that the email address is missing because the provider's UserInfo
	// endpoint failed. While any address is suspended, such a person can be refused.
	AddressUnknown bool `json:"addressUnknown,omitempty"`
	// WantedCloud is PROJECT/NAME of the logical cloud whose groups get priority if not all groups
	// fit into a new session. It can be empty.
	WantedCloud string `json:"-"`
}

// notInUserName matches invisible characters, and the Kelvin sign, whose lower case is the letter
// k.
var notInUserName = regexp.MustCompile(`[^\pL\pM\pN\pP\pS ]|\x{212A}`)

// name returns the user's email address or subject for logs and audit records. Admins copy the name
// from there to suspend the person, so it must never look like another person's address. It is
// either exact, or contains characters that no address can have.
func (u User) name() string {
	const limit = 255
	escape := func(found string) string { return fmt.Sprintf("<%U>", []rune(found)[0]) }
	name := notInUserName.ReplaceAllStringFunc(cmp.Or(u.Email, u.Subject), escape)
	if len(name) > limit {
		return strings.ToValidUTF8(name[:limit], "") + "…"
	}
	return name
}

// withoutRole returns the person as the caller of a denied request.
func (u User) withoutRole() Caller {
	return Caller{Name: u.name(), Method: byOIDC, Credential: u.Subject}
}

// LacksAddress reports whether the provider gave no claim "email". A subject with an @ is not
// necessarily the person's address.
func (u User) LacksAddress() bool { return u.Email == "" && u.UnverifiedEmail == "" }

// Address returns the address that a suspension matches, or "" if there is none. Some providers
// supply the address only as the subject.
func (u User) Address() string {
	if u.LacksAddress() && strings.Contains(u.Subject, "@") {
		return u.Subject
	}
	return cmp.Or(u.Email, u.UnverifiedEmail)
}

// hasEmail ignores letter case. Unicode case folding would also match different addresses, such as
// those with σ and with ς. The lengths are compared because the Kelvin sign has the letter k as its
// lower case.
func (u User) hasEmail(email string) bool {
	own := strings.ToLower(u.Email)
	other := strings.ToLower(email)
	return email != "" && len(email) == len(u.Email) && other == own
}

// Has reports whether an identity names the person, or one of the person's groups.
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
