package clouds

import (
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// identityHistory says in which clusters people can have tokens. A cluster that has not confirmed a
// cloud's plan can still have an earlier one, and only the audit log knows whether that had
// identities.
type identityHistory struct {
	view *fsm.View
	// neverHad is true for each PROJECT/CLOUD that had no identity since the record of its
	// creation.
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
		return true // The cluster can have a plan of the discarded state.
	case row.GetApplied() == 0 && len(cloud.GetActions()) == 1:
		return false // No person gets a token before the first plan is applied.
	case slices.ContainsFunc(fsm.PlannedSettings(cloud).GetUsers(), hasIdentity):
		return true
	}
	confirmed := !row.GetRemoving() && row.GetApplied() >= row.GetWanted()
	return !confirmed && !h.neverHad[row.GetProject()+"/"+row.GetCloud()]
}
