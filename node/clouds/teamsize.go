package clouds

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A team is a cloud's user that stands for an OIDC group. Its members are not in the replicated
// state, so only the leader knows their number. Only the fact that a cloud is full is replicated,
// as a note for the operator (a remark).

// CodeTooManyMembers is the [Problem] of a person who cannot join a cloud that has [MaxMembers].
// Waiting does not help her.
const CodeTooManyMembers = "too-many-members"

// teamFullRemark is the prefix of that remark. It is stored in the state, so it must not change.
const teamFullRemark = "new members are refused: "

func isTeamFullRemark(remark string) bool { return strings.HasPrefix(remark, teamFullRemark) }

// IsFull reports whether a cloud has [MaxMembers] in the cluster of its main row.
func IsFull(main *fsmpb.Certificate) bool {
	return slices.ContainsFunc(main.GetRemarks(), isTeamFullRemark)
}

// TeamSizes returns how many members of each team have an account in the cluster of a cloud's main
// row. The map's key is the team's user name. It returns nil unless this node is the leader and has
// counted the members. The caller must not change the map.
func (c *Controller) TeamSizes(main *fsmpb.Certificate) map[string]int {
	c.mu.Lock()
	w := c.workers[clusterOf(main)]
	c.mu.Unlock()
	if w == nil {
		return nil
	}
	return w.teamSizesOf(main)
}

func (w *clusterWorker) teamSizesOf(main *fsmpb.Certificate) map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.teamSizes[rowKeyOf(main)]
}

func (w *clusterWorker) countMembers(main *fsmpb.Certificate, accounts *accountRoster) {
	sizes := make(map[string]int)
	for _, user := range accounts.teams {
		sizes[user] = len(accounts.members[user])
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.teamSizes, rowKeyOf(main))
	if len(sizes) > 0 {
		w.teamSizes[rowKeyOf(main)] = sizes
	}
}

func (w *clusterWorker) teamFullRemarks(main *fsmpb.Certificate) []string {
	total := 0
	for _, size := range w.teamSizesOf(main) {
		total += size
	}
	if total < MaxMembers {
		return nil
	}
	return []string{fmt.Sprintf("%sthe teams have reached the limit of %d members: give a team a cloud of its own",
		teamFullRemark, MaxMembers)}
}
