package access

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A session must fit into a cookie, and a person can be in hundreds of groups. So a session stores
// only some of the person's groups. First come the groups that the OIDC roles file mentions, by
// name. The remaining space holds short digests of the person's teams: the groups that logical
// clouds mention. Because of this order, people keep their roles and can still sign in, however
// many groups a project puts into its clouds.

const (
	// teamBytes is the length of a digest. To impersonate another group, a name would have to match
	// all 96 bits of that group's digest.
	teamBytes = 12
	// sessionOverhead is the bytes reserved for the salt, the GCM tag, the expiry and the JSON
	// field names.
	sessionOverhead = 200
)

func teamDigest(group string) []byte {
	sum := sha256.Sum256([]byte(group))
	return sum[:teamBytes]
}

func (u User) isIn(group string) bool {
	if group == "" {
		return false
	}
	wanted := teamDigest(group)
	for team := range slices.Chunk(u.Teams, teamBytes) {
		if bytes.Equal(team, wanted) {
			return true
		}
	}
	return slices.Contains(u.Groups, group)
}

// forSession reduces the person's groups to what a session holds.
func (u User) forSession(roles *UserRoles, v *fsm.View) User {
	others := make(map[string]bool)
	for _, group := range u.Groups {
		others[group] = true
	}
	u.Groups = roles.knownGroups(u.Groups)
	for _, group := range u.Groups {
		delete(others, group)
	}
	project, name, _ := strings.Cut(u.WantedCloud, "/")
	teams := takeTeams(others, v.Cloud(project, name))
	for cloud := range v.AllClouds() {
		teams = append(teams, takeTeams(others, cloud)...)
	}
	kept := min(len(teams), u.maxTeams())
	u.OmittedGroups = len(teams) - kept
	u.Teams = slices.Concat(teams[:kept]...)
	return u
}

// takeTeams removes the groups that a cloud names from a set, and returns their digests.
func takeTeams(groups map[string]bool, cloud *fsmpb.LogicalCloud) (digests [][]byte) {
	identities := cloud.GetIdentities().GetUsers()
	for _, user := range slices.Sorted(maps.Keys(identities)) {
		if group := identities[user].GetGroup(); group != "" && groups[group] {
			delete(groups, group)
			digests = append(digests, teamDigest(group))
		}
	}
	return digests
}

func (u User) maxTeams() int {
	used, err := json.Marshal(u)
	if err != nil {
		return 0
	}
	left := base64.RawURLEncoding.DecodedLen(maxCookie) - sessionOverhead - len(used)
	return max(0, left/base64.StdEncoding.EncodedLen(teamBytes))
}
