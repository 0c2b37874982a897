package signin

import (
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/fsm"
)

// This file decides what happens to a sign-in when the OIDC provider's UserInfo endpoint fails. A
// failure must not count as an empty answer, because it could hide a suspended email address. But
// some providers advertise an endpoint that never works, and no HTTP status distinguishes that from
// an outage.
//
// So a sign-in that lacks an address fails only if UserInfo is known to supply addresses, or if any
// address is suspended. Otherwise the sign-in succeeds, and the session is marked as incomplete if
// a logical cloud needs the missing claim. If the provider uses addresses as subjects, suspensions
// are checked against the subject and need no UserInfo.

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

// subjectsAreAddresses reports whether the person's subject can be compared with the suspended
// addresses in place of the missing address. An @ in the subject does not prove that, because a
// login name can contain an @ and still differ from the address. So each suspended address must be
// known to equal its owner's subject, and the provider must not have recently supplied an address
// that can differ from its subject.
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
// It is no explanation if other people have signed in without UserInfo.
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

// mayLackClouds reports whether the person may be missing access to a logical cloud, because that
// cloud identifies people by a claim that the provider omitted or failed to deliver.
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
