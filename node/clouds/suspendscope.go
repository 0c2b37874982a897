package clouds

import (
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// identityHistory says in which clusters people can have tokens. Only a cloud's users with an
// identity (an OIDC login) give people tokens. Until a cloud's current plan has been applied to a
// cluster, an earlier plan can still be in force there. Only the audit log shows whether an earlier
// plan had such users.
type identityHistory struct {
	view *fsm.View
	// neverHad is true for each PROJECT/CLOUD whose creation is in the audit log, and that has
	// never had a user with an identity.
	neverHad map[string]bool
}

func newIdentityHistory(view *fsm.View) identityHistory {
	h := identityHistory{view: view, neverHad: make(map[string]bool)}
	had := make(map[string]bool)
	for a := range view.Audit(0) {
		switch auditaction.Named(a.GetAction()) {
		case auditaction.CloudCreate:
			if a.GetOutcome() == audit.OutcomeDone {
				h.neverHad[a.GetObject()] = !had[a.GetObject()]
			}
		case auditaction.CloudIdentity:
			had[a.GetObject()] = true
			delete(h.neverHad, a.GetObject())
		}
	}
	return h
}

// mayHaveTokens is true unless the state proves that no person has a token for the row's cloud in
// its cluster.
func (h identityHistory) mayHaveTokens(row *fsmpb.Certificate) bool {
	cloud := h.view.Cloud(row.GetProject(), row.GetCloud())
	hasIdentity := func(u *fsmpb.CloudUser) bool { return u.GetIdentity() != nil }
	switch {
	case row.GetUserOnly(), row.GetRemoved():
		return false
	case row.GetApplied() == 0 && h.view.Meta().GetRestore() != nil:
		return true // The cluster may still have a plan from the state that a restore discarded.
	case row.GetApplied() == 0 && len(cloud.GetActions()) == 1:
		return false // No person gets a token before the first plan is applied.
	case slices.ContainsFunc(fsm.PlannedSettings(cloud).GetUsers(), hasIdentity):
		return true
	}
	confirmed := !row.GetRemoving() && row.GetApplied() >= row.GetWanted()
	return !confirmed && !h.neverHad[row.GetProject()+"/"+row.GetCloud()]
}
