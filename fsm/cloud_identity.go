package fsm

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// An identity ties a user of a logical cloud to a person who signs in. That person's access must
// end with her account, so the user has no long-lived credential: no key, no certificate and no
// access token. The user gets only short-lived tokens of a service account.
//
// A user whose identity is a group is a team. The state does not list the team's members. Each
// member gets her own service account when she asks for credentials.

// IdentityText returns a text such as "email alice@example.org", or "" for nil.
func IdentityText(id *fsmpb.Identity) string {
	if id == nil {
		return ""
	}
	text := personText(id.GetEmail(), id.GetSubject())
	if id.GetGroup() != "" {
		text = "group " + id.GetGroup()
	}
	if id.GetSuspended() {
		text += " (suspended)"
	}
	return text
}

// People iterates over the users of a live cloud whose credentials a person may get, with that
// person's identity. The cloud and its plan must have the same identity. So removing an identity
// takes effect at once, but adding one takes effect only after the update that replaces the service
// account.
func People(c *fsmpb.LogicalCloud) iter.Seq2[string, *fsmpb.Identity] {
	return func(yield func(string, *fsmpb.Identity) bool) {
		if !IsUp(c) {
			return
		}
		for _, u := range c.GetPlan().GetSettings().GetUsers() {
			id := wantedIdentity(c, u.GetName())
			inEffect := id != nil && !id.GetSuspended() && proto.Equal(id, u.GetIdentity())
			if inEffect && !yield(u.GetName(), id) {
				return
			}
		}
	}
}

// HasIdentity reports whether the user with this generation number has an identity in the cloud's
// plan.
func HasIdentity(c *fsmpb.LogicalCloud, generation uint64) bool {
	return planHasUser(c, func(u *fsmpb.CloudUser) bool {
		return u.GetGeneration() == generation && u.GetIdentity() != nil
	})
}

// IsTeam reports whether the user with this generation number has a group as its identity in the
// cloud's plan.
func IsTeam(c *fsmpb.LogicalCloud, generation uint64) bool {
	return planHasUser(c, func(u *fsmpb.CloudUser) bool {
		return u.GetGeneration() == generation && u.GetIdentity().GetGroup() != ""
	})
}

// AccountNamesUser reports whether the service account of a user with this generation number has
// the user in its name. Accounts from before the rule [accountsNameTheirUsers] keep their names,
// because their tokens must keep working.
func (v *View) AccountNamesUser(generation uint64) bool {
	return accountsNameTheirUsers.holdsIn(v.Meta()) && generation > v.Meta().GetLastUnnamedGeneration()
}

// IdentitiesSuspended reports whether a cloud has a suspended identity.
func IdentitiesSuspended(c *fsmpb.LogicalCloud) bool {
	return slices.ContainsFunc(usersWithIdentity(c), func(user string) bool {
		return wantedIdentity(c, user).GetSuspended()
	})
}

// hasIdentity reports whether a user has an identity, or has one that is being added or removed.
func hasIdentity(c *fsmpb.LogicalCloud, user string) bool {
	isUserWithIdentity := func(u *fsmpb.CloudUser) bool {
		return u.GetName() == user && u.GetIdentity() != nil
	}
	planned := IsUp(c) && planHasUser(c, isUserWithIdentity)
	return planned || wantedIdentity(c, user) != nil
}

func planHasUser(c *fsmpb.LogicalCloud, matches func(*fsmpb.CloudUser) bool) bool {
	return slices.ContainsFunc(c.GetPlan().GetSettings().GetUsers(), matches)
}

func wantedIdentity(c *fsmpb.LogicalCloud, user string) *fsmpb.Identity {
	return c.GetIdentities().GetUsers()[user]
}

func usersWithIdentity(c *fsmpb.LogicalCloud) []string {
	return slices.Sorted(maps.Keys(c.GetIdentities().GetUsers()))
}

// keepIdentities carries the old cloud's identities over if the request has none, as when it comes
// from a client that does not know identities. Otherwise such a client would turn every person into
// a user with a long-lived certificate. Identities of users that the request no longer lists are
// dropped.
func keepIdentities(old, requested *fsmpb.LogicalCloud) {
	if requested == nil {
		return
	}
	users := maps.Clone(cmp.Or(requested.GetIdentities(), old.GetIdentities()).GetUsers())
	maps.DeleteFunc(users, func(user string, _ *fsmpb.Identity) bool { return !namesUser(requested, user) })
	requested.Identities = nil
	if len(users) > 0 {
		requested.Identities = &fsmpb.Identities{Users: users}
	}
}

func checkIdentities(o *fsmpb.Object) *Refusal {
	for _, user := range usersWithIdentity(o.GetCloud()) {
		id := wantedIdentity(o.GetCloud(), user)
		fields := slices.DeleteFunc([]string{id.GetEmail(), id.GetSubject(), id.GetGroup()},
			func(s string) bool { return s == "" })
		if len(fields) != 1 || !namesUser(o.GetCloud(), user) {
			return refuseIdentityInvalid(truncate(user), objectText(o))
		}
	}
	return nil
}

// checkIdentitiesGetTokens refuses a cloud or a reference that would bring an identity into a
// Kubernetes cluster that is reached through rsync, the deployer of the orchestrator EMCO. Tokens
// cannot be requested through rsync.
func (w cloudTxn) checkIdentitiesGetTokens(o *fsmpb.Object) *Refusal {
	cloud := o
	references := objectsUnder(w.txn, kindReference, o.GetCloud().GetProject(), o.GetCloud().GetMetadata().GetName())
	if r := o.GetReference(); r != nil {
		cloud = w.cloud(r.GetProject(), r.GetCloud())
		references = slices.Values([]*fsmpb.Object{o})
	}
	if len(usersWithIdentity(cloud.GetCloud())) == 0 {
		return nil
	}
	for reference := range references {
		if r := reference.GetReference(); w.object(kindProvider, r.GetProvider()).GetProvider().GetRsync() != nil {
			return refuseIdentityBehindRsync(objectText(cloud), r.GetProvider(), r.GetCluster())
		}
	}
	return nil
}

// recordIdentities writes an audit record for each user whose identity differs between two versions
// of a cloud.
func (w cloudTxn) recordIdentities(old, now *fsmpb.Object) {
	users := slices.Concat(usersWithIdentity(old.GetCloud()), usersWithIdentity(now.GetCloud()))
	slices.Sort(users)
	for _, user := range slices.Compact(users) {
		if id := wantedIdentity(now.GetCloud(), user); !proto.Equal(id, wantedIdentity(old.GetCloud(), user)) {
			w.record(auditaction.CloudIdentity, objectPath(now),
				truncate("user "+user+": "+cmp.Or(IdentityText(id), "none")))
		}
	}
}

// suspendIdentities suspends all identities during a restore. A backup can name people who have
// since been removed, just as it can contain tokens that have since been revoked.
func (w cloudTxn) suspendIdentities() {
	for _, o := range collectRows(objectsUnder(w.txn, kindCloud)) {
		if o.GetCloud().GetIdentities() == nil {
			continue
		}
		next, c := copyCloud(o)
		c.Identities = proto.CloneOf(c.GetIdentities())
		for _, id := range c.GetIdentities().GetUsers() {
			id.Suspended = true
		}
		w.putObject(next)
	}
}
