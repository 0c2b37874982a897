package checks

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/shell"
)

var SigningPaused = &Kind{
	Code: "signing-paused", Severity: warning, Area: wire.AreaKeys,
	Alert: "KeystewardSigningPaused", Runbook: "signing-is-paused",
	When: "signing is [paused](../validators/duties.md#pause-signing)",
}

// ReasonPause marks the items about a pause, whatever their kind.
const ReasonPause = "pause"

var pausedSigning = Check{Kinds: []*Kind{SigningPaused, KeyRunsElsewhere}, Find: pauseItems}

// pauseGroup is equal for pauses of keys that can share one item.
type pauseGroup struct {
	pool  string
	cause fsmpb.Pause_Cause
	// needsNames is set if a confirmation for the whole pool does not end the pauses.
	needsNames bool
}

// pauseItems returns the items about paused signing, one for each pause. An item's Object names
// what is paused, such as a key or a pool. If many keys of one pool are paused by operators, for
// signing elsewhere, or for both, those pauses share one item.
func pauseItems(f *facts.Facts) (items []Item) {
	groups := make(map[pauseGroup][]*fsmpb.Pause)
	for p := range f.View.Pauses() {
		k := f.View.PausedKey(p.GetTarget())
		switch {
		case p.GetTarget().GetScope() != fsmpb.PauseTarget_SCOPE_KEY:
			items = append(items, WidePauseItem(p))
		case k == nil, k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED:
			// An unknown or retired key has no duties to miss.
		case p.GetCause() == fsmpb.Pause_CAUSE_OPERATOR, f.View.EndsWithItsPool(p):
			group := pauseGroup{f.View.PoolOf(k), p.GetCause(), false}
			groups[group] = append(groups[group], p)
		case p.GetOutlastsBlock() && p.GetBlock() == fsmpb.Pause_BLOCK_UNSPECIFIED && len(p.GetPods()) == 0:
			group := pauseGroup{f.View.PoolOf(k), p.GetCause(), true}
			groups[group] = append(groups[group], p)
		default:
			items = append(items, KeyPauseItem(p, k))
		}
	}
	for group, pauses := range groups {
		switch {
		case len(pauses) <= MaxPerCode:
			for _, p := range pauses {
				items = append(items, KeyPauseItem(p, f.View.PausedKey(p.GetTarget())))
			}
		case group.cause == fsmpb.Pause_CAUSE_OPERATOR:
			items = append(items, manyPausesItem(group.pool, pauses))
		default:
			items = append(items, manyElsewhereItem(f.View, group, pauses))
		}
	}
	return items
}

func pauseItem(p *fsmpb.Pause) Item {
	name := fsm.TargetName(p.GetTarget())
	return Item{
		Kind:   SigningPaused,
		Object: name,
		Reason: ReasonPause,
		Since:  httpserver.Time(p.GetWallMs()),
		Title:  "Signing is paused: " + name,
		Text:   withReason("Paused by "+cmp.Or(p.GetBy(), "the cluster"), p.GetReason()),
		Action: "The validators miss their duties until you resume.",
	}
}

// WidePauseItem returns the item for a pause of a pod, of a pool or of all keys.
func WidePauseItem(p *fsmpb.Pause) Item {
	it := pauseItem(p)
	switch t := p.GetTarget(); t.GetScope() {
	case fsmpb.PauseTarget_SCOPE_POD:
		namespace, pod, _ := strings.Cut(t.GetName(), "/")
		it.Action = "The validators miss their duties until you resume, unless other pods of a shared pool serve them."
		it.Command = "keysteward resume " + shell.Join("--pod", t.GetName())
		it.Scope = scope.Pod(namespace, pod)
		if t.GetPool() != "" {
			it.Scope = scope.PodInPool(namespace, pod, t.GetPool())
		}
	case fsmpb.PauseTarget_SCOPE_POOL:
		it.Command = "keysteward resume " + shell.Join("--pool", t.GetName())
		it.Scope = scope.Pool(t.GetName())
	default:
		it.Command = "keysteward resume --all"
		it.Scope = scope.Everyone()
		it.IsPublic = true
	}
	if p.GetCause() == fsmpb.Pause_CAUSE_SLASHING {
		it.Text = withReason("The pool paused itself", p.GetReason())
		it.Action = "Find the cause of the slashing. " + it.Action
	}
	return it
}

// KeyPauseItem returns the item for a pause of one key.
func KeyPauseItem(p *fsmpb.Pause, k *fsmpb.Key) Item {
	it := pauseItem(p)
	it.Title = "Signing is paused for a key"
	it.Command = "keysteward resume " + p.GetTarget().GetName()
	it.Scope = scope.Key(k)
	if p.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE {
		it.Kind = KeyRunsElsewhere
		it.Title = "A key runs elsewhere"
		it.Text = "Key " + p.GetTarget().GetName() + " " + p.GetReason() + ". It is paused."
		it.Action = adviceStopOtherClient + "Then resume. If it still runs, the key is slashed."
		it.Command += " --confirm-stopped"
	}
	switch p.GetBlock() {
	case fsmpb.Pause_BLOCK_UNSPECIFIED:
	case fsmpb.Pause_BLOCK_RETIRED_IN_POD:
		it.Title = "A returned key may still run in its former pod"
		it.Action = "Stop that pod, and delete its keystore. If this item remains, resume signing. Resuming lifts " +
			"the pause even if it has other reasons. If the pod still runs, the key is slashed."
	default:
		it.Title = "A restored key may run elsewhere"
		it.Action = "If the key should keep running elsewhere, retire it with keysteward keys retire --force. " +
			"Otherwise: " + it.Action
	}
	wasForPods := p.GetBlock() == fsmpb.Pause_BLOCK_RETIRED_IN_POD || p.GetBlock() == fsmpb.Pause_BLOCK_IN_POD
	if wasForPods && len(p.GetPods()) == 0 {
		it.Title = "A key stays paused after its former pod has stopped"
		it.Action = "The pause comes from a restore, or has an additional reason. " +
			"Resume once all reasons are resolved. If the key runs elsewhere, it is slashed."
	}
	return it
}

func manyPausesItem(pool string, pauses []*fsmpb.Pause) Item {
	it := pauseItem(pauses[0])
	it.Object = ""
	it.Scope = scope.KeysOfPool(pool)
	it.Title = fmt.Sprintf("Signing is paused for %d keys", len(pauses))
	if pool != fsm.DefaultPool {
		it.Title += " of pool " + pool
	}
	it.Command = "keysteward pause --list"
	return it
}

// manyElsewhereItem is for every caller who sees one of the keys, so it names none of them.
func manyElsewhereItem(view *fsm.View, group pauseGroup, pauses []*fsmpb.Pause) Item {
	pool := group.pool
	keys := make([]scope.Scope, len(pauses))
	since := pauses[0].GetWallMs()
	for i, p := range pauses {
		keys[i] = scope.Key(view.PausedKey(p.GetTarget()))
		since = min(since, p.GetWallMs())
	}
	it := Item{
		Kind: KeyRunsElsewhere, Reason: ReasonPause, Since: httpserver.Time(since),
		Scope: scope.KeysOfPool(pool).AlsoFor(keys...),
		Title: "Many keys of pool " + pool + " run elsewhere",
		Text: fmt.Sprintf("%d keys signed without this cluster, and are paused. keysteward pause --list names them.",
			len(pauses)),
		Action: adviceStopOtherClient + "Then resume. If it still runs, the keys are slashed. " +
			"If you find no such client, check some of the keys with another beacon node.",
		Command: "keysteward resume " + shell.Join("--pool", pool) + " --confirm-stopped",
	}
	if group.needsNames {
		it.Title = "Many keys of pool " + pool + " run elsewhere, and have a further reason for their pause"
		it.Action += " Once the further reason has ended too, name the keys in keysteward resume --confirm-stopped."
		it.Command = "keysteward pause --list"
	} else if view.Pause(fsm.PoolTarget(pool)) != nil {
		it.Action += " The command also ends the pause of the whole pool, so name the keys instead if that must stay."
	}
	return it
}
