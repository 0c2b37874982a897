package signin

import (
	"errors"
	"slices"

	"github.com/keysteward/keysteward/fsm"
)

// A failure of UserInfo is no empty answer. But some providers announce an endpoint that never works, and no status tells those
// from an outage. So a sign-in without an address fails if UserInfo is known to have addresses, or if one is suspended.
// Otherwise her session says that it is incomplete.

// checkUserInfo returns an error if the sign-in cannot go on, because UserInfo has failed.
func (p *provider) checkUserInfo(v *fsm.View, id *identity, a attempt) error {
	if id.userInfoFailure == "" || !id.user().LacksAddress() {
		return nil
	}
	failure := "the provider's UserInfo failed (" + id.userInfoFailure + ")"
	if p.userInfoHasAddresses.Load() {
		return errors.New(failure)
	}
	if slices.Contains(p.scopesOf(a), scopeEmail) && suspendsAnAddress(v) {
		return errors.New(failure + ", so the address cannot be compared with the suspended ones: " +
			"if it always fails, an admin must suspend subjects instead of addresses")
	}
	return nil
}

func suspendsAnAddress(v *fsm.View) bool {
	for s := range v.Suspensions() {
		if s.GetEmail() != "" {
			return true
		}
	}
	return false
}

// mayLackClouds reports whether some cloud names people by a claim that UserInfo has failed to give.
func (id *identity) mayLackClouds(v *fsm.View) bool {
	if id.userInfoFailure == "" {
		return false
	}
	for cloud := range v.AllClouds() {
		for _, named := range cloud.GetIdentities().GetUsers() {
			byGroup := named.GetGroup() != "" && !id.hasGroups()
			byAddress := named.GetEmail() != "" && !id.hasEmail()
			if byGroup || byAddress {
				return true
			}
		}
	}
	return false
}
