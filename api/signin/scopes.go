package signin

import (
	"slices"

	"github.com/coreos/go-oidc/v3/oidc"
)

const scopeEmail = "email"

// addsEmail reports whether to request the scope email although the operator's list lacks it. An
// operator who sets the list to "groups" unintentionally drops "email" from the default. Sessions
// would then have no address, and no suspension by address could match. The scope is added only if
// the provider advertises it, because a provider can answer an unknown scope with its own error
// page. A list that is empty or contains "openid" is taken to be complete.
func (o OIDC) addsEmail(discovered *oidc.Provider) bool {
	if len(o.Scopes) == 0 || slices.Contains(o.Scopes, oidc.ScopeOpenID) || slices.Contains(o.Scopes, scopeEmail) {
		return false
	}
	var metadata struct {
		Scopes []string `json:"scopes_supported"`
	}
	_ = discovered.Claims(&metadata) // A malformed list counts as none.
	return slices.Contains(metadata.Scopes, scopeEmail)
}

// scopesOf returns all scopes that an attempt requests.
func (o OIDC) scopesOf(a attempt) []string {
	scopes := slices.Clone(o.Scopes)
	if !slices.Contains(scopes, oidc.ScopeOpenID) {
		scopes = slices.Insert(scopes, 0, oidc.ScopeOpenID)
	}
	if a.AddedEmail {
		scopes = append(scopes, scopeEmail)
	}
	return scopes
}
