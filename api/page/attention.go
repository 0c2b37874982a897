package page

import (
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/page/action"
	"github.com/keysteward/keysteward/api/wire"
)

// need is an attention item with its button: a link, a dialog, or a value to copy.
type need struct {
	wire.AttentionItem

	Label, Link, Dialog, Copy string
}

// needList has the worst items first; the rest is folded.
type needList struct {
	First, Rest []need
	Omitted     int
}

// Needs are the attention items that concern the view.
func (v *visit) Needs() needList {
	var all []need
	for _, item := range v.Attention.Items {
		if v.View.Area == "" || item.Area == v.View.Area {
			all = append(all, v.needOf(item))
		}
	}
	unfolded, omitted := 2, 0
	if v.View.Area == "" {
		unfolded, omitted = 4, v.Attention.Total-len(all)
	}
	unfolded = min(unfolded, len(all))
	return needList{First: all[:unfolded], Rest: all[unfolded:], Omitted: omitted}
}

var solvingDialogs = map[string]struct{ action, label string }{
	"restore-unconfirmed": {"restore", "Confirm restore…"},
	"deposits-stopped":    {"resume", "Resume deposits…"},
}

func (v *visit) needOf(item wire.AttentionItem) need {
	n := need{AttentionItem: item}
	isPause := (item.Code == "signing-paused" || item.Code == "key-runs-elsewhere") && item.Object != ""
	switch d := solvingDialogs[item.Code]; {
	case isPause && v.May("unpause") && action.MayResume(v.call.Caller, v.state, item.Object):
		n.Label, n.Dialog = "Resume signing…", "/actions/unpause?object="+url.QueryEscape(item.Object)
	case isPause:
	case v.May(d.action):
		n.Label, n.Dialog = d.label, "/actions/"+d.action+"?object="+url.QueryEscape(item.Object)
	case item.Code == "funds-low" && item.Object != "":
		n.Label, n.Copy = "Copy address", item.Object
	case item.Area == wire.AreaKeys && strings.Contains(item.Object, "/"):
		n.Label, n.Link = "Show pod", "/assignments?"+url.Values{"q": {item.Object}, "open": {item.Object}}.Encode()+"#filters"
	case strings.HasPrefix(item.Code, "cloud-"):
		n.Label, n.Link = "Show cloud", "/ui/clouds?q="+url.QueryEscape(item.Object)
	case item.Area == v.View.Area:
	case item.Area == wire.AreaKeys:
		n.Label, n.Link = "Show keys", "/assignments?by=key"
	default:
		n.Label, n.Link = "Show "+string(item.Area), "/ui/"+string(item.Area)
	}
	return n
}
