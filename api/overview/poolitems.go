package overview

import (
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

// These constants say how long a shared pool may lack working pods before an attention item
// appears. They are longer than normal interruptions: a pod starts within seconds, and is replaced
// within minutes.
const (
	unservedGrace = 30 * time.Second
	copiesGrace   = 5 * time.Minute
)

func hasPool(name string) func(*access.Caller) bool {
	return func(c *access.Caller) bool { return c.HasPool(name) }
}

// coverage returns the leader's report of how well pods serve the keys of each shared pool.
func (ov *fullOverview) coverage() []shares.Coverage { return ov.reports[ov.cluster.Leader].Coverage }

// isStarting reports whether a pool has a pod that has not attested yet, and no broken pod.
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

func (ov *fullOverview) poolItems(view *fsm.View, epoch time.Duration) (items []item) {
	for _, c := range ov.coverage() {
		it := item{
			kind:             attention.KeysUnserved,
			object:           c.Pool,
			visibleToLimited: hasPool(c.Pool),
			command:          "keysteward pools get " + c.Pool,
			action: "Check the clients and beacon nodes of the pods that do not work. " +
				"If all work, add pods or raise the limit of keys in --pods.",
		}
		switch {
		case c.Unserved > 0:
			it.grace = unservedGrace
			it.title = "Keys of pool " + c.Pool + " have no working validator client"
			it.text = "No working pod has " + format.Plural(c.Unserved, "key") +
				". Active validators among them miss their duties."
		case c.Lacking > 0:
			it.kind = attention.KeysLackCopies
			it.grace = copiesGrace
			it.title = "Keys of pool " + c.Pool + " have too few copies"
			it.text = "For " + format.Plural(c.Lacking, "key") +
				", the number of working pods is below spec.shared.copies. A lost pod would cost duties."
		default:
			continue
		}
		if names := brokenPodsOf(view, c.Pool); len(names) > 0 {
			it.text += " Failed or silent: " + firstNames(names) + "."
		}
		if isStarting(view, c.Pool) {
			// Grace periods are tracked by kind, object and title (see itemKey). Changing the title
			// gives the start a timer of its own, so the normal, shorter grace period restarts
			// once the pods have started.
			it.title += " yet"
			it.grace += beacon.SettlingEpochs * epoch
		}
		ov.explainByExpiredTokens(&it, view, c.Pool)
		items = append(items, it)
	}
	items = append(items, ov.podItems(view)...)
	if ov.keysWithoutPool > 0 {
		items = append(items, item{
			kind:    attention.KeysWithoutPool,
			title:   "Adopted keys have no pool",
			command: "keysteward keys list --pool " + shell.Join(fsm.NoPool),
			text: "The chain has deposits for " + format.Plural(ov.keysWithoutPool, "key") +
				" of this seed. No named pool gets new deposits meanwhile.",
			action: "Name their pool with keysteward keys move, " +
				"or register their deposit data with keysteward keys generate --earlier.",
		})
	}
	// The deposit has moved each of these retired keys into quarantine. Confirming that no
	// validator uses the key ends the quarantine.
	for _, k := range ov.paidAfterRetirement {
		key := httpserver.Hex(k.GetPubkey())
		items = append(items, item{
			kind:             attention.RetiredKeyDeposited,
			object:           key,
			title:            "A retired key got a deposit",
			visibleToLimited: hasPool(view.PoolOf(k)),
			text: "Key " + key +
				" is in quarantine. Its validator loses stake once it is active, unless a pod signs for it.",
			action: "Bring it back with keysteward keys confirm-stopped, " +
				"or end the validator with keysteward keys exit.",
			command: "keysteward keys show " + key,
		})
	}
	return items
}
