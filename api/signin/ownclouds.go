package signin

import (
	"cmp"
	"maps"
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

// WhomToAsk completes the sentence "Ask …" for a person without access.
func (o OIDC) WhomToAsk() string {
	return cmp.Or(o.Contact, "the operator of your Kubernetes clusters")
}

// OwnClouds lists the users of live logical clouds that name a person, or one of the person's
// groups.
func (o OIDC) OwnClouds(v *fsm.View, person access.User) wire.OwnClouds {
	own := wire.OwnClouds{
		Clouds:  []wire.OwnCloud{},
		Email:   person.Email,
		Subject: person.Subject,
		Contact: o.WhomToAsk(),
	}
	own.OmittedGroups = person.OmittedGroups
	own.Incomplete = person.Incomplete
	if own.Incomplete {
		// Clients of all versions remove no kubeconfig contexts while groups are omitted.
		own.OmittedGroups = max(1, own.OmittedGroups)
	}
	suspended := v.IsSuspended(person.Address(), person.Subject)
	for cloud := range v.AllClouds() {
		identities := cloud.GetIdentities().GetUsers()
		for _, user := range slices.Sorted(maps.Keys(identities)) {
			if !fsm.IsUp(cloud) || !person.Has(identities[user]) {
				continue
			}
			own.Clouds = append(own.Clouds, wire.OwnCloud{
				Project:     cloud.GetProject(),
				Cloud:       cloud.GetMetadata().GetName(),
				User:        user,
				Namespace:   cloud.GetNamespace(),
				References:  cloud.GetPlan().GetReferences(),
				Inactive:    suspended || !slices.Contains(person.UsersIn(cloud), user),
				Group:       identities[user].GetGroup(),
				Unavailable: unavailableReferences(v, cloud),
			})
		}
	}
	return own
}

func (s *Service) listOwnClouds(c *httpserver.Call) (httpserver.Answer, error) {
	return httpserver.OK(s.provider.OwnClouds(c.View, *c.Caller.Person)), nil
}
