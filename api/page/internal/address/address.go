// Package address has the addresses of the pages of single keys, pods and pools, for the views and
// their dialogs.
package address

import (
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Key returns the address of a key's page.
func Key(pubkey string) string { return "/ui/key?open=" + url.QueryEscape(pubkey) }

// Pod returns the address of the page of NAMESPACE/NAME. A query may contain the slash, which keeps
// the address readable.
func Pod(name string) string {
	return "/ui/pod?open=" + strings.ReplaceAll(url.QueryEscape(name), "%2F", "/")
}

// Pool returns the address of a pool's page.
func Pool(name string) string { return "/ui/pools?open=" + url.QueryEscape(name) }

// OfTarget returns the address of the key or pod that a pause names, or "" for a pool and for all
// keys.
func OfTarget(t *fsmpb.PauseTarget) string {
	switch t.GetScope() {
	case fsmpb.PauseTarget_SCOPE_KEY:
		return Key(t.GetName())
	case fsmpb.PauseTarget_SCOPE_POD:
		return Pod(t.GetName())
	default:
		return ""
	}
}
