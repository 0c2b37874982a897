package page

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/internal/searchtext"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// listedUsers is how many users a row of the list of clouds names. The cloud's own page lists all
// users.
const listedUsers = 3

// listedUser is a user of a cloud in the list of clouds.
type listedUser struct {
	Name string
	// Who says who signs in as the user. It is set for a team, and for a person whom the search has
	// found.
	Who   string
	found bool
}

// usersOf returns the users that a cloud has or will have. A user whose identity is being changed
// is found by both identities, because either person can have access.
func usersOf(k *fsmpb.LogicalCloud, text searchtext.Search) []listedUser {
	all := fsm.WantedSettings(k).GetUsers()
	if fsm.IsUp(k) {
		all = slices.Concat(all, fsm.PlannedSettings(k).GetUsers())
	}
	var users []listedUser
	at := map[string]int{}
	for _, u := range all {
		i, seen := at[u.GetName()]
		if !seen {
			i = len(users)
			at[u.GetName()] = i
			users = append(users, listedUser{Name: u.GetName(), found: matchesSearch(text, u.GetName())})
		}
		id := u.GetIdentity()
		switch {
		case matchesSearch(text, cmp.Or(id.GetEmail(), id.GetSubject(), id.GetGroup())):
			users[i].Who = fsm.IdentityText(id)
			users[i].found = true
		case id.GetGroup() != "" && users[i].Who == "":
			users[i].Who = fsm.IdentityText(id)
		}
	}
	return users
}

func matchesSearch(text searchtext.Search, name string) bool {
	return text.Text() != "" && text.In(strings.ToLower(name))
}

func cloudMatches(k *fsmpb.LogicalCloud, text searchtext.Search) bool {
	names := append([]string{k.GetProject() + "/" + k.GetMetadata().GetName(), k.GetNamespace()}, k.GetGroups()...)
	if text.Text() == "" || slices.ContainsFunc(names, func(name string) bool { return matchesSearch(text, name) }) {
		return true
	}
	return slices.ContainsFunc(usersOf(k, text), func(u listedUser) bool { return u.found })
}

// usersToList returns the users for a cloud's row, and how many it leaves out. Those that the
// search has found come first.
func usersToList(k *fsmpb.LogicalCloud, text searchtext.Search) (listed []listedUser, more int) {
	var found, others []listedUser
	for _, u := range usersOf(k, text) {
		if u.found {
			found = append(found, u)
		} else {
			others = append(others, u)
		}
	}
	all := slices.Concat(found, others)
	listed = all[:min(len(all), listedUsers)]
	return listed, len(all) - len(listed)
}
