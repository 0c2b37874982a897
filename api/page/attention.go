package page

import (
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/page/action"
	"github.com/keysteward/keysteward/api/wire"
)

// attentionRow is an attention item with its button. The button is a link, opens a dialog, or
// copies a value.
type attentionRow struct {
	wire.AttentionItem

	Label, Link, Dialog, Copy string
}

// attentionRows splits the attention items in two. First has the most severe items, which are
// always visible. The page shows the items in Rest collapsed.
type attentionRows struct {
	First, Rest []attentionRow
	Omitted     int
}

// Needs returns the attention items that belong to the current view.
func (v *viewRequest) Needs() attentionRows {
	var all []attentionRow
	for _, item := range v.Attention.Items {
		if v.View.Area == "" || item.Area == v.View.Area {
			all = append(all, v.attentionRowOf(item))
		}
	}
	unfolded := 2
	omitted := 0
	if v.View.Area == "" {
		unfolded = 4
		omitted = v.Attention.Total - len(all)
	}
	unfolded = min(unfolded, len(all))
	return attentionRows{First: all[:unfolded], Rest: all[unfolded:], Omitted: omitted}
}

// attentionRowsOf returns the items of a key's or pod's page, without links that lead back to that
// page.
func (v *viewRequest) attentionRowsOf(items []wire.AttentionItem) (rows attentionRows) {
	for _, item := range items {
		row := v.attentionRowOf(item)
		row.Link = ""
		rows.First = append(rows.First, row)
	}
	return rows
}

var solvingDialogs = map[*attention.Kind]struct{ action, label string }{
	attention.RestoreUnconfirmed: {"restore", "Confirm restore…"},
	attention.DepositsStopped:    {"resume", "Resume deposits…"},
}

func (v *viewRequest) mayResume(object string) bool {
	return v.May("unpause") && action.MayResume(v.call.Caller, v.state, object)
}

func (v *viewRequest) attentionRowOf(item wire.AttentionItem) attentionRow {
	n := attentionRow{AttentionItem: item}
	kind := attention.Of(item)
	isPause := (kind == attention.SigningPaused || kind == attention.KeyRunsElsewhere) && item.Object != ""
	switch d := solvingDialogs[kind]; {
	case isPause && v.mayResume(item.Object):
		n.Dialog = "/actions/unpause?object=" + url.QueryEscape(item.Object)
		n.Label = "Resume signing…"
	case podLink(item.Area, item.Object) != "":
		n.Link = podLink(item.Area, item.Object)
		n.Label = "Show pod"
	case keyLink(strings.TrimPrefix(item.Object, "key ")) != "":
		n.Link = keyLink(strings.TrimPrefix(item.Object, "key "))
		n.Label = "Show key"
	case isPause:
	// The caller may not resume, so there is no button.
	case v.May(d.action):
		n.Dialog = "/actions/" + d.action + "?object=" + url.QueryEscape(item.Object)
		n.Label = d.label
	case kind == attention.FundsLow && item.Object != "":
		n.Label = "Copy address"
		n.Copy = item.Object
	case kind == attention.CloudFailed, kind == attention.CloudWaiting:
		n.Link = "/ui/clouds?open=" + url.QueryEscape(item.Object)
		n.Label = "Show cloud"
	case item.Area == v.View.Area:
	// A link would lead to the current view.
	case item.Area == wire.AreaKeys:
		n.Label = "Show keys"
		n.Link = "/assignments?by=key"
	default:
		n.Label = "Show " + string(item.Area)
		n.Link = "/ui/" + string(item.Area)
	}
	return n
}
