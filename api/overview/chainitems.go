package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/format"
)

const (
	checkClient = "Check that its validator client runs, has the keys, and reaches a synced beacon node."
	stopOther   = "Find the other validator client, stop it permanently and delete its keystores. "
)

var missTexts = map[wire.MissReason]string{
	wire.MissReasonNotAsked: " The remote signer was not asked.",
	wire.MissReasonRefused:  " The remote signer refused its requests.",
	wire.MissReasonLate:     " The remote signer signed, but the attestations were late or not published.",
}

func missingItem(p *fsmpb.Pod, text string) item {
	it := podItem("duties-missed", p, time.Time{})
	it.title = it.object + " misses duties"
	it.text = text
	it.action = checkClient
	return it
}

func silentItem(a *fsmpb.Allocation, keys int) item {
	return missingItem(a.GetPod(), fmt.Sprintf("%d of its %s got no attestation signed in two epochs.",
		keys, format.Plural(len(a.GetKeys()), "key")))
}

func (s *snapshot) missedText(g beacon.Group, why wire.MissReason) string {
	return fmt.Sprintf("The chain lacks %d of its %s of epoch %d.%s",
		g.MissedAttestations, format.Plural(int(g.Attested+g.MissedAttestations), "attestation"), s.chain.Epoch, missTexts[why])
}

func (s *snapshot) dutyItems(view *fsm.View) (items []item) {
	if s.chain == nil {
		return nil
	}
	refusals := s.refusals()
	for _, g := range s.chain.Pods {
		switch why := s.why(g, refusals); {
		case g.Failing == 0, why == wire.MissReasonPaused: // the pause is an item
		case g.Pod == "" && why != wire.MissReasonUnassigned: // shared keys
			items = append(items, item{
				code: "duties-missed", object: g.Pool, concerns: hasPool(g.Pool), title: "Pool " + g.Pool + " misses duties",
				text:   s.missedText(g, why),
				action: "Check that the validator clients of its pods run, and reach a synced beacon node.", command: "keysteward assignments",
			})
		case g.Pod == "":
			items = append(items, item{
				code: "keys-idle", object: g.Pool, concerns: hasPool(g.Pool), title: "Active validators have no pod",
				text: fmt.Sprintf("%s of pool %s missed two epochs, up to epoch %d, and lose stake.",
					format.Plural(int(g.Failing), "validator"), g.Pool, s.chain.Epoch),
				action: "Allocate the keys to a pod, or exit the validators.", command: "keysteward keys list --state free",
			})
		case view.Allocation(g.Namespace, g.Pod).GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD:
			items = append(items, missingItem(&fsmpb.Pod{Namespace: g.Namespace, Name: g.Pod}, s.missedText(g, why)))
		}
	}
	if n := s.chain.Elsewhere; n > 0 {
		items = append(items, item{
			code: "key-runs-elsewhere", title: "Many keys seem to run elsewhere", command: "keysteward pause --all --reason 'keys run elsewhere'",
			text: fmt.Sprintf("%d keys signed in epoch %d, but not through this cluster. None was paused: the beacon node can be wrong.",
				n, s.chain.Epoch),
			action: "Check them with another beacon node. If they do sign, pause signing and stop the other validator client.",
		})
	}
	return items
}

// contradictedItems has one item for each pool.
func (c *census) contradictedItems(view *fsm.View) (items []item) {
	for _, pool := range slices.Sorted(maps.Keys(c.contradicted)) {
		items = append(items, contradictedItem(view.PoolName(pool), c.contradicted[pool]))
	}
	return items
}

func contradictedItem(pool string, keys []*fsmpb.Key) item {
	k := keys[0]
	key := httpserver.Hex(k.GetPubkey())
	more := ""
	if n := len(keys) - 1; n > 0 {
		more = fmt.Sprintf(" So did %d more.", n)
	}
	return item{
		code: "key-runs-elsewhere", title: "Imported keys still run elsewhere", concerns: hasPool(pool), command: "keysteward keys show " + key,
		text: fmt.Sprintf("Key %s signed in epoch %d, after it was confirmed to be stopped.%s Such keys stay in quarantine.",
			key, k.GetProof().GetActiveEpoch(), more),
		action: stopOther + "Then run keysteward keys confirm-stopped again.",
	}
}

// pauseItems has one item for the keys that operators paused, if they are many. Its object, like that of the others, is a target's name.
func pauseItems(view *fsm.View) (items []item) {
	var keys []item
	more := 0
	for p := range view.Pauses() {
		t := p.GetTarget()
		if len(keys) > maxPerCode && t.GetScope() == fsmpb.PauseTarget_SCOPE_KEY && p.GetCause() == fsmpb.Pause_CAUSE_OPERATOR {
			more++
			continue
		}
		it := item{
			code: "signing-paused", object: fsm.TargetName(t), since: httpserver.Time(p.GetWallMs()),
			title:  "Signing is paused: " + fsm.TargetName(t),
			text:   withReason("Paused by "+cmp.Or(p.GetBy(), "the cluster"), p.GetReason()),
			action: "The validators miss their duties until you resume.",
		}
		switch t.GetScope() {
		case fsmpb.PauseTarget_SCOPE_POD:
			namespace, pod, _ := strings.Cut(t.GetName(), "/")
			it.command, it.concerns = "keysteward resume "+shell("--pod", t.GetName()), seesPod(namespace, pod)
		case fsmpb.PauseTarget_SCOPE_POOL:
			it.command, it.concerns = "keysteward resume "+shell("--pool", t.GetName()), hasPool(t.GetName())
			if p.GetCause() == fsmpb.Pause_CAUSE_SLASHING {
				it.text = withReason("The pool paused itself", p.GetReason())
				it.action = "Find the cause of the slashing. " + it.action
			}
		case fsmpb.PauseTarget_SCOPE_KEY:
			k := view.PausedKey(t)
			if k == nil || k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED {
				continue
			}
			it.concerns = func(c *access.Caller) bool { return c.SeesKey(k) }
			it.command = "keysteward resume " + t.GetName()
			if p.GetCause() == fsmpb.Pause_CAUSE_OPERATOR {
				it.title = "Signing is paused for a key"
				keys = append(keys, it)
				continue
			}
			it.code = "key-runs-elsewhere"
			it.title = "A key runs elsewhere"
			it.command += " --confirm-stopped"
			it.text = "Key " + t.GetName() + " " + p.GetReason() + ". It is paused."
			it.action = stopOther + "Then resume. If it still runs, the key is slashed."
		default:
			it.command = "keysteward resume --all"
			it.concerns = everybody
		}
		items = append(items, it)
	}
	if len(keys) > maxPerCode {
		keys = []item{{
			code: "signing-paused", title: fmt.Sprintf("Signing is paused for %d keys", len(keys)+more), text: keys[0].text, action: keys[0].action,
			command: "keysteward pause --list",
		}}
	}
	return append(items, keys...)
}
