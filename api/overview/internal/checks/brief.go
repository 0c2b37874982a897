package checks

import (
	"cmp"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
)

// Brief replaces the texts of an item for a caller with limits. It names no account, sum, host or
// raw error of the cluster, and nothing of other callers. The title stays.
type Brief struct{ Object, Text, Action, Command string }

// adviceTellOperator is for a fault that a caller with limits cannot repair.
const adviceTellOperator = "Tell the cluster's operator, who can see the details."

// briefly returns an [Item].Brief that is the same for all callers with limits.
func briefly(text, action string) func(*access.Caller) Brief {
	return func(*access.Caller) Brief { return Brief{Text: text, Action: action} }
}

// shorten removes what a caller with limits may not read. An item about the cluster keeps only its
// title, unless its check has decided otherwise.
func (it *Item) shorten(w *wire.AttentionItem, c *access.Caller) {
	brief := it.Brief
	if brief == nil {
		if it.IsPublic || !it.Scope.IsCluster() {
			return
		}
		brief = briefly("It concerns the whole cluster.", adviceTellOperator)
	}
	b := brief(c)
	w.Object = cmp.Or(b.Object, it.Scope.Name())
	w.Text = b.Text
	w.Action = it.explanation + b.Action
	w.Command = b.Command
}
