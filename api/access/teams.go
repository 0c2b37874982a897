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

// A session must fit into a cookie, and a person can be in hundreds of groups. It therefore holds
// the names of the groups in the roles file, and then, in the room that is left, digests of those
// that logical clouds name. Whatever a project puts into its clouds, every person keeps her role
// and can still sign in.

const (
	// teamBytes is the length of a digest. To pass for another group, a name would have to match
	// its 96 bits.
	teamBytes = 12
	// sessionOverhead is the room for the salt, the tag, the expiry and the names of fields.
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
