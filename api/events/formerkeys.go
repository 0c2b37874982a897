package events

import (
	"bytes"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// FormerKeys returns the keys that pods named NAMESPACE/NAME have had, ordered by public key, and
// the shared pools that they have left. The records do not say which keys of those pools they
// served. It hides nothing, so it is only for callers who may read audit records.
func FormerKeys(view *fsm.View, pod string) (keys []*fsmpb.Key, sharedPools []string) {
	lists := map[audit.KeyList]bool{}
	for a := range view.Audit(view.AuditAnchor().Seq + 1) {
		if a.GetObject() != pod || refusalOf(a) != "" {
			continue
		}
		if _, list := audit.CutKeyList(a.GetAction(), a.GetDetail()); list != "" && !lists[list] {
			lists[list] = true
			keys = slices.AppendSeq(keys, view.KeysIn(list))
		}
		if pool, _, found := strings.Cut(a.GetDetail(), ", UID "); found && actionOf(a) == auditaction.PoolLeave {
			sharedPools = append(sharedPools, pool)
		}
	}
	slices.SortFunc(keys, func(a, b *fsmpb.Key) int { return bytes.Compare(a.GetPubkey(), b.GetPubkey()) })
	slices.Sort(sharedPools)
	return slices.Compact(keys), slices.Compact(sharedPools)
}
