package clouds

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Kubernetes' audit log knows a caller only by the name of her service account, and the log may be
// read after that account was deleted. So the name begins with a part that people can read, and
// ends with the object name that makes it unique:
//
//	alice.keysteward-…-g3-…                          the user alice
//	web.bob-at-example.org.HASH.keysteward-…-g4-…    a member of the team web

// These limits keep the name of an account below Kubernetes' 253 characters.
const (
	maxReadableUser   = 48
	maxReadablePerson = 110
)

// AccountName returns the name of the service account of the user that row belongs to. It changes
// with the user's generation.
func AccountName(view *fsm.View, row *fsmpb.Certificate) string {
	user := cloudOf(view, row).GetUser()
	unique := ownerOf(view, row).ObjectName(kindUser, user)
	if !view.AccountNamesUser(row.GetGeneration()) {
		return unique
	}
	return toDNSSubdomain(user, maxReadableUser) + "." + unique
}

// memberAccountName returns the name of a person's account in a team. The name contains the
// person's verified email address, so a person whose address changes gets a new account.
func memberAccountName(user, team string, p Person) string {
	who := "id-" + p.Subject
	email := ""
	if p.EmailVerified {
		email = strings.ToLower(p.Email)
		who = strings.ReplaceAll(email, "@", "-at-")
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q", p.Subject, email))
	return fmt.Sprintf("%s.%s.%x.%s",
		toDNSSubdomain(user, maxReadableUser), toDNSSubdomain(who, maxReadablePerson), sum[:8], team)
}

var separators = regexp.MustCompile(`[^a-z0-9]+`)

// toDNSSubdomain turns text into a DNS subdomain of at most length characters.
func toDNSSubdomain(text string, length int) string {
	name := separators.ReplaceAllStringFunc(strings.ToLower(text), func(found string) string {
		if found == "." {
			return found
		}
		return "-"
	})
	name = strings.Trim(name[:min(len(name), length)], "-.")
	if name == "" {
		return "user"
	}
	return name
}
