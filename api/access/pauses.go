package access

import (
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// SeesPause reports whether the caller may read the pause of a target. She may if it can affect her
// keys.
func (c Caller) SeesPause(view *fsm.View, t *fsmpb.PauseTarget) bool {
	if c.MayPause(view, t) || t.GetScope() == fsmpb.PauseTarget_SCOPE_ALL {
		return true
	}
	k := view.PausedKey(t)
	return k != nil && c.SeesKey(k)
}

// MayPause reports whether the caller may pause a target. A caller that is limited to namespaces
// may not pause single keys, because the pause would stay with a key when it moves to its next
// holder.
func (c Caller) MayPause(view *fsm.View, t *fsmpb.PauseTarget) bool {
	switch t.GetScope() {
	case fsmpb.PauseTarget_SCOPE_POD:
		namespace, pod, _ := strings.Cut(t.GetName(), "/")
		if t.GetPool() != "" {
			return c.SeesInPool(namespace, pod, t.GetPool())
		}
		return c.Sees(namespace, pod)
	case fsmpb.PauseTarget_SCOPE_POOL:
		return c.HasPool(t.GetName())
	case fsmpb.PauseTarget_SCOPE_KEY:
		if k := view.PausedKey(t); k != nil {
			return c.HasPool(view.PoolOf(k))
		}
	default:
	}
	return !c.Limited()
}
