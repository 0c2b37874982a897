package checks

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/shell"
)

var IdentitiesSuspended = &Kind{
	Code: "identities-suspended", Severity: warning, Area: wire.AreaClouds,
	Alert: generalAlert, Runbook: remedyTable,
	When: "people cannot get kubeconfigs of a live logical cloud, " +
		"because a restore or an operator has suspended their identities",
}

var suspendedIdentities = Check{Kinds: []*Kind{IdentitiesSuspended}, Find: identityItems, WithScan: true}

// identityItems returns the items about suspended identities. It returns one per project, because
// a restore suspends the identities of all clouds together.
func identityItems(f *facts.Facts) (items []Item) {
	listed := make(map[string]bool)
	for cloud := range f.View.AllClouds() {
		project := cloud.GetProject()
		if listed[project] || !fsm.IsUp(cloud) || !fsm.IdentitiesSuspended(cloud) {
			continue
		}
		listed[project] = true
		// A restore counts as an action.
		lastAction := cloud.GetActions()[len(cloud.GetActions())-1]
		items = append(items, Item{
			Kind:  IdentitiesSuspended,
			Title: "Identities in project " + project + " are suspended",
			Since: httpserver.Time(lastAction.GetWallMs()),
			Text: "These people cannot get kubeconfigs. " +
				"A restore suspends all identities, because the backup may name people who were removed later.",
			Action:  "Apply the clouds' files again, without the people who should have no access.",
			Command: "keysteward clouds users list " + shell.Join(project),
			Scope:   scope.Project(project),
		})
	}
	return items
}
