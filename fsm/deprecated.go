package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// CanReturn reports whether an import would put a retired key back into use, judging only by the
// key's own row.
//
// Deprecated: Use [View.CanReturn]. From [GateLevel] on, a key that the cluster has paid for and an
// operator has retired can return too, which the row alone does not show.
func CanReturn(k *fsmpb.Key) bool {
	reason := k.GetRetiredReason()
	retiredOutsider := reason == RetiredOperator && IsFromOutside(k)
	return reason == RetiredExported || reason == RetiredForeign || retiredOutsider
}
