package checks

import (
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/format"
)

var (
	KeysUnserved = &Kind{
		Code: "keys-unserved", Severity: critical, Area: wire.AreaKeys, LosesDuties: true,
		Alert: "KeystewardKeysUnserved", Runbook: "shared-keys-lack-clients",
		When: "for 30 seconds, no working pod has served some keys of a [shared " +
			"pool](../validators/shared-pools.md#when-pods-change)",
		Notes: []string{"The item appears two epochs later if a pod has not attested yet and no pod is broken."},
	}
	KeysLackCopies = &Kind{
		Code: "keys-lack-copies", Severity: warning, Area: wire.AreaKeys,
		Alert: "KeystewardKeysUnserved", Runbook: "shared-keys-lack-clients",
		When:  "for 5 minutes, some keys have been served by fewer working pods than `copies`",
		Notes: []string{"The item appears two epochs later if a pod has not attested yet and no pod is broken."},
	}
)

// These constants say how long a shared pool may lack working pods before an attention item
// appears. They are longer than normal interruptions: a pod starts within seconds, and is replaced
// within minutes.
const (
	unservedGrace = 30 * time.Second
	copiesGrace   = 5 * time.Minute
)

var poolCoverage = Check{Kinds: []*Kind{KeysUnserved, KeysLackCopies}, Find: coverageItems}

func coverageItems(f *facts.Facts) (items []Item) {
	for _, c := range f.Coverage() {
		it := Item{
			Kind:    KeysUnserved,
			Scope:   scope.Pool(c.Pool),
			Command: "keysteward pools get " + c.Pool,
			Action: "Check the validator clients and beacon nodes of the failing pods. " +
				"If all pods work, add pods or raise the key limit in --pods.",
		}
		switch {
		case c.Unserved > 0:
			it.Grace = unservedGrace
			it.Title = "Keys of pool " + c.Pool + " have no working validator client"
			it.Text = "No working pod serves " + format.Plural(c.Unserved, "key") +
				". Active validators among them miss their duties."
		case c.Lacking > 0:
			it.Kind = KeysLackCopies
			it.Grace = copiesGrace
			it.Title = "Keys of pool " + c.Pool + " have too few copies"
			it.Text = "For " + format.Plural(c.Lacking, "key") +
				", the number of working pods is below spec.shared.copies. Losing a pod could cause missed duties."
		default:
			continue
		}
		if names := brokenPodsOf(f.View, c.Pool); len(names) > 0 {
			it.Text += " Failed or silent: " + FirstNames(names) + "."
		}
		if isStarting(f.View, c.Pool) {
			// Grace periods are tracked by kind, object and title (see ID). Changing the title
			// gives the start a timer of its own, so the normal, shorter grace period restarts
			// once the pods have started.
			it.Title += " yet"
			it.Grace += duty.SettlingEpochs * f.Epoch
		}
		explainByExpiredTokens(f, &it, c.Pool)
		items = append(items, it)
	}
	return items
}

// IsStarting reports whether a pool has a pod that has not attested yet, and no broken pod.
func isStarting(view *fsm.View, pool string) (starting bool) {
	for m := range view.AllPoolPods() {
		if view.PoolName(m.GetPool()) != pool {
			continue
		}
		if isBroken(m) {
			return false
		}
		starting = starting || m.GetWork() == fsmpb.PoolPod_WORK_UNSPECIFIED
	}
	return starting
}

func isBroken(m *fsmpb.PoolPod) bool {
	return m.GetState() == fsmpb.PoolPod_STATE_SILENT || m.GetWork() == fsmpb.PoolPod_WORK_FAILED
}

func brokenPodsOf(view *fsm.View, pool string) (names []string) {
	for m := range view.PoolPods(view.Pool(pool).GetId()) {
		if isBroken(m) {
			names = append(names, m.GetPod().FullName())
		}
	}
	return names
}
