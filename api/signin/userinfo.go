package signin

import (
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/fsm"
)

// A failure of UserInfo is no empty answer. But some providers announce an endpoint that never
// works, and no status tells those from an outage. So a sign-in without an address fails if
// UserInfo is known to have addresses, or if one is suspended. Otherwise her session says that it
// is incomplete. Where the subjects are the addresses, a suspension needs no UserInfo.

// checkUserInfo returns an error if the sign-in cannot go on, because UserInfo has failed.
func (p *provider) checkUserInfo(v *fsm.View, seen access.Addresses, id *identity, a attempt) error {
	if id.userInfoFailure == "" || !id.user().LacksAddress() {
		return nil
	}
	if p.userInfoHasAddresses.Load() {
		return p.recordFault(signinhealth.UserInfoFails, id.userInfoText())
	}
	if !p.missesAddress(id, a) || !suspendsAnAddress(v) {
		return nil
	}
	if !subjectsAreAddresses(v, seen, id) {
		return p.recordFault(signinhealth.AddressSuspended,
			id.userInfoText()+", so the address cannot be compared with the suspended ones")
	}
	p.health.Pass(signinhealth.AddressSuspended)
	return nil
}

// subjectsAreAddresses reports whether her subject is enough to compare her with the suspended
// addresses. An @ does not show that, because a login name can have one and differ from the
// address. So each suspended address must be known as its owner's subject, and the provider must
// give no others.
func subjectsAreAddresses(v *fsm.View, seen access.Addresses, id *identity) bool {
	if id.user().Address() == "" || seen.MayDiffer() {
		return false
	}
	for s := range v.Suspensions() {
		if s.GetEmail() != "" && !access.IsOnlySubject(s.GetEmail(), s.GetSubjects()) {
			return false
		}
	}
	return true
}

func (id *identity) userInfoText() string {
	return "the provider's UserInfo failed (" + id.userInfoFailure + ")"
}

// missesAddress reports whether UserInfo might have given an address, had it not failed.
func (p *provider) missesAddress(id *identity, a attempt) bool {
	return id.userInfoFailure != "" && id.user().LacksAddress() && slices.Contains(p.scopesOf(a), scopeEmail)
}

// needsUserInfoForRole reports whether the failure of UserInfo explains why a person has no role.
// It does not where others sign in without UserInfo.
func (p *provider) needsUserInfoForRole(id *identity) bool {
	return id.userInfoFailure != "" && !id.hasGroups() && !p.userInfoIsOptional.Load()
}

func (p *provider) noteSignInWithoutUserInfo(id *identity) {
	p.userInfoIsOptional.Store(true)
	if id.hasGroups() && !p.userInfoHasAddresses.Load() {
		p.health.Pass(signinhealth.UserInfoFails)
	}
}

func suspendsAnAddress(v *fsm.View) bool {
	for s := range v.Suspensions() {
		if s.GetEmail() != "" {
			return true
		}
	}
	return false
}

// mayLackClouds reports whether some cloud names people by a claim that the provider has left out,
// or has failed to give.
func (id *identity) mayLackClouds(v *fsm.View) bool {
	failed := id.userInfoFailure != ""
	lacksGroups := (!id.hasGroups() && failed) || (id.omitsGroups() && len(id.user().Groups) == 0)
	lacksAddress := !id.hasEmail() && failed
	if !lacksGroups && !lacksAddress {
		return false
	}
	for cloud := range v.AllClouds() {
		for _, named := range cloud.GetIdentities().GetUsers() {
			byGroup := named.GetGroup() != "" && lacksGroups
			byAddress := named.GetEmail() != "" && lacksAddress
			if byGroup || byAddress {
				return true
			}
		}
	}
	return false
}
