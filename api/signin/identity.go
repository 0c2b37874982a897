package signin

import (
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/api/access"
)

// identity is what the provider says about a user.
type identity struct {
	subject         string
	claims          map[string]any
	groupsClaim     string
	userInfoFailure string
}

func (id *identity) hasEmail() bool {
	return id.claims["email"] != nil && id.claims["email_verified"] != nil
}

func (id *identity) hasUnverifiedEmail() bool {
	return id.claims["email"] != nil && id.user().Email == ""
}

func (id *identity) hasGroups() bool { return id.claims[id.groupsClaim] != nil }

// complete adds the claims from UserInfo that the ID token lacks. The email address and email_verified are always taken from
// the same source, so that a verified flag is never applied to a different address.
func (id *identity) complete(userInfo map[string]any) {
	if !id.hasEmail() && userInfo["email"] != nil {
		id.claims["email"] = userInfo["email"]
		id.claims["email_verified"] = userInfo["email_verified"]
	}
	if !id.hasGroups() {
		id.claims[id.groupsClaim] = userInfo[id.groupsClaim]
	}
}

func (id *identity) user() access.User {
	u := access.User{Subject: id.subject}
	// Use the email address only if the provider has verified it. Users can set an unverified address to anything.
	if verified := id.claims["email_verified"]; verified == true || verified == "true" {
		u.Email, _ = id.claims["email"].(string)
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

// missing explains which claims are missing or unusable, as a hint for why the user got no role.
func (id *identity) missing() string {
	var list []string
	switch {
	case id.claims["email"] == nil:
		list = append(list, `the provider sent no claim "email"`)
	case id.hasUnverifiedEmail():
		list = append(list, `the claim "email" does not count, because "email_verified" is not true`)
	}
	// _claim_names lists claims that are stored elsewhere (OpenID Connect Core, section 5.6.2).
	elsewhere, _ := id.claims["_claim_names"].(map[string]any)
	switch {
	case id.hasGroups():
	case elsewhere[id.groupsClaim] != nil || id.claims["hasgroups"] != nil:
		list = append(list, fmt.Sprintf("the provider left out the claim %q, as Entra ID does for a user in more than 200 groups: "+
			"let it send only the groups that are assigned to the application", id.groupsClaim))
	default:
		list = append(list, fmt.Sprintf("the provider sent no claim %q", id.groupsClaim))
	}
	return strings.Join(list, "; ")
}
