package overview

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/shell"
)

// pauseItems returns the overview's warnings (items) about paused signing, one for each pause. An
// item's field object names what is paused, such as a key or a pool. If operators have paused many
// keys of one pool, those pauses share one item.
func pauseItems(view *fsm.View) (items []item) {
	keysByPool := make(map[string][]*fsmpb.Pause)
	for p := range view.Pauses() {
		k := view.PausedKey(p.GetTarget())
		switch {
		case p.GetTarget().GetScope() != fsmpb.PauseTarget_SCOPE_KEY:
			items = append(items, widePauseItem(p))
		case k == nil, k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED:
			// An unknown or retired key has no duties to miss.
		case p.GetCause() == fsmpb.Pause_CAUSE_OPERATOR:
			keysByPool[view.PoolOf(k)] = append(keysByPool[view.PoolOf(k)], p)
		default:
			items = append(items, keyPauseItem(p, k))
		}
	}
	for pool, pauses := range keysByPool {
		if len(pauses) > maxPerCode {
			items = append(items, manyPausesItem(pool, pauses))
			continue
		}
		for _, p := range pauses {
			items = append(items, keyPauseItem(p, view.PausedKey(p.GetTarget())))
		}
	}
	return items
}

func pauseItem(p *fsmpb.Pause) item {
	name := fsm.TargetName(p.GetTarget())
	return item{
		kind:   attention.SigningPaused,
		object: name,
		since:  httpserver.Time(p.GetWallMs()),
		title:  "Signing is paused: " + name,
		text:   withReason("Paused by "+cmp.Or(p.GetBy(), "the cluster"), p.GetReason()),
		action: "The validators miss their duties until you resume.",
	}
}

// widePauseItem returns the item for a pause of a pod, of a pool or of all keys.
func widePauseItem(p *fsmpb.Pause) item {
	it := pauseItem(p)
	switch t := p.GetTarget(); t.GetScope() {
	case fsmpb.PauseTarget_SCOPE_POD:
		namespace, pod, _ := strings.Cut(t.GetName(), "/")
		it.action = "The validators miss their duties until you resume, unless other pods of a shared pool serve them."
		it.command = "keysteward resume " + shell.Join("--pod", t.GetName())
		it.visibleToLimited = func(c *access.Caller) bool {
			if t.GetPool() != "" {
				return c.SeesInPool(namespace, pod, t.GetPool())
			}
			return c.Sees(namespace, pod)
		}
	case fsmpb.PauseTarget_SCOPE_POOL:
		it.command = "keysteward resume " + shell.Join("--pool", t.GetName())
		it.visibleToLimited = hasPool(t.GetName())
	default:
		it.command = "keysteward resume --all"
		it.visibleToLimited = allCallers
	}
	if p.GetCause() == fsmpb.Pause_CAUSE_SLASHING {
		it.text = withReason("The pool paused itself", p.GetReason())
		it.action = "Find the cause of the slashing. " + it.action
	}
	return it
}

func keyPauseItem(p *fsmpb.Pause, k *fsmpb.Key) item {
	it := pauseItem(p)
	it.title = "Signing is paused for a key"
	it.command = "keysteward resume " + p.GetTarget().GetName()
	it.visibleToLimited = func(c *access.Caller) bool { return c.SeesKey(k) }
	if p.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE {
		it.kind = attention.KeyRunsElsewhere
		it.title = "A key runs elsewhere"
		it.text = "Key " + p.GetTarget().GetName() + " " + p.GetReason() + ". It is paused."
		it.action = adviceStopOtherClient + "Then resume. If it still runs, the key is slashed."
		it.command += " --confirm-stopped"
	}
	switch p.GetBlock() {
	case fsmpb.Pause_BLOCK_UNSPECIFIED:
	case fsmpb.Pause_BLOCK_RETIRED_IN_POD:
		it.title = "A returned key may still run in its former pod"
		it.action = "Stop that pod, and delete its keystore. If this item stays, resume, " +
			"which ends every reason of the pause. If the pod still runs, the key is slashed."
	default:
		it.title = "A restored key may run elsewhere"
		it.action = "If it is to stay elsewhere, retire it with keysteward keys retire --force. Otherwise: " + it.action
	}
	wasForPods := p.GetBlock() == fsmpb.Pause_BLOCK_RETIRED_IN_POD || p.GetBlock() == fsmpb.Pause_BLOCK_IN_POD
	if wasForPods && len(p.GetPods()) == 0 {
		it.title = "A key stays paused after its former pod has stopped"
		it.action = "The pause comes from a restore, or has a further reason. Resume once no reason is left. " +
			"If the key runs elsewhere, it is slashed."
	}
	return it
}

func manyPausesItem(pool string, pauses []*fsmpb.Pause) item {
	it := pauseItem(pauses[0])
	it.object = ""
	it.pool = pool
	it.title = fmt.Sprintf("Signing is paused for %d keys", len(pauses))
	if pool != fsm.DefaultPool {
		it.title += " of pool " + pool
	}
	it.command = "keysteward pause --list"
	it.visibleToLimited = hasPool(pool)
	return it
}
