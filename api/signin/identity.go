package signin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
)

// identity is what the provider says about a user.
type identity struct {
	subject         string
	claims          map[string]any
	groupsClaim     string
	emailDomains    []string
	userInfoFailure string

	userInfoOmitsGroups bool
}

// verificationClaims say whether the provider has verified the address. Entra ID has only xms_edov,
// which means that the owner of the address's domain has been verified.
var verificationClaims = []string{"email_verified", "xms_edov"}

// maxEmail is the greatest length of an address (RFC 5321, section 4.5.3.1).
const maxEmail = 254

// verification reports whether the provider sent any verification claim for the email address, and
// whether all such claims are true.
func (id *identity) verification() (stated, verified bool) {
	for _, name := range verificationClaims {
		claim := id.claims[name]
		if claim != nil && !isTrue(claim) {
			return true, false
		}
		stated = stated || claim != nil
	}
	return stated, stated
}

func isTrue(claim any) bool { return claim == true || claim == "true" || claim == "1" }

func (id *identity) hasEmail() bool {
	stated, _ := id.verification()
	return id.claims["email"] != nil && stated
}

// trustsAddress reports whether an email address may be used to identify the person. Users can set
// an unverified address to anything. The domains in --oidc-email-domains stand in for a
// verification claim only if that claim is known to be absent, so they do not count if the UserInfo
// endpoint could not be read.
func (id *identity) trustsAddress(email string) bool {
	if stated, verified := id.verification(); stated {
		return verified
	}
	_, domain, _ := strings.Cut(email, "@")
	// The lengths are compared because the Kelvin sign has the letter k as its lower case.
	same := func(own string) bool { return len(own) == len(domain) && strings.EqualFold(own, domain) }
	return id.userInfoFailure == "" && slices.ContainsFunc(id.emailDomains, same)
}

func (id *identity) hasUnverifiedEmail() bool {
	return id.claims["email"] != nil && id.user().Email == ""
}

func (id *identity) hasGroups() bool { return id.claims[id.groupsClaim] != nil }

// omitsGroups reports whether the provider says that it has left out the groups.
func (id *identity) omitsGroups() bool {
	return id.userInfoOmitsGroups || omitsGroups(id.claims, id.groupsClaim)
}

// omitsGroups reads _claim_names, which lists claims that are stored elsewhere (OpenID Connect
// Core, section 5.6.2).
func omitsGroups(claims map[string]any, groupsClaim string) bool {
	elsewhere, _ := claims["_claim_names"].(map[string]any)
	return elsewhere[groupsClaim] != nil || isTrue(claims["hasgroups"])
}

// addUserInfo adds the claims from UserInfo that the ID token lacks. The email address and its
// verification are always taken from the same source, so that a verified flag is never applied to a
// different address.
func (id *identity) addUserInfo(userInfo map[string]any) {
	if !id.hasEmail() && userInfo["email"] != nil {
		id.claims["email"] = userInfo["email"]
		for _, name := range verificationClaims {
			// If the ID token says "not verified", that stays unless UserInfo contradicts it.
			if userInfo[name] != nil || isTrue(id.claims[name]) {
				id.claims[name] = userInfo[name]
			}
		}
	}
	if !id.hasGroups() {
		id.claims[id.groupsClaim] = userInfo[id.groupsClaim]
		id.userInfoOmitsGroups = omitsGroups(userInfo, id.groupsClaim)
	}
}

func (id *identity) user() access.User {
	u := access.User{Subject: id.subject}
	email, _ := id.claims["email"].(string)
	if id.trustsAddress(email) {
		u.Email = email
	} else if len(email) <= maxEmail {
		u.UnverifiedEmail = email
	}
	groups, isList := id.claims[id.groupsClaim].([]any)
	if !isList {
		groups = []any{id.claims[id.groupsClaim]}
	}
	for _, group := range groups {
		if name, ok := group.(string); ok {
			u.Groups = append(u.Groups, name)
		}
	}
	return u
}

// missingClaimsHint explains which claims are missing or unusable, as a hint for why the user got
// no role.
func (id *identity) missingClaimsHint() string {
	var list []string
	if id.userInfoFailure != "" {
		list = append(list, id.userInfoText())
	}
	switch stated, _ := id.verification(); {
	case id.claims["email"] == nil:
		list = append(list, `the provider sent no claim "email"`)
	case id.hasUnverifiedEmail() && !stated:
		list = append(list,
			"the claim \"email\" is ignored, because the provider sent neither \"email_verified\" nor \"xms_edov\": "+
				"an operator can add its domain to --oidc-email-domains")
	case id.hasUnverifiedEmail():
		list = append(list,
			"the claim \"email\" is ignored, because \"email_verified\" is not true, or \"xms_edov\" is false")
	}
	switch {
	case id.hasGroups():
	case id.omitsGroups():
		list = append(list, fmt.Sprintf("the provider omitted the claim %q, as Entra ID does for a user in more than "+
			"200 groups: configure it to send only the groups that are assigned to the "+
			"application", id.groupsClaim))
	default:
		list = append(list, fmt.Sprintf("the provider sent no claim %q", id.groupsClaim))
	}
	return strings.Join(list, "; ")
}
