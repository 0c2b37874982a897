package overview

import (
	"encoding/hex"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	beaconGrace        = 30 * time.Second
	beaconSyncingGrace = 15 * time.Minute

	slashedTitle  = "A validator was slashed"
	slashedAction = "Find and stop the second validator client: it may have more of your keys."
	listRetired   = "keysteward keys list --state retired"
)

// slashedItems returns items for slashings that are not finalized yet. They are listed at once, because a second validator
// client could get more keys slashed in the meantime.
func slashedItems(view *fsm.View) (items []item) {
	for k := range view.SlashedKeys() {
		key := httpserver.Hex(k.GetPubkey())
		it := item{
			code: "validator-slashed", object: key, title: slashedTitle, action: slashedAction, command: "keysteward keys show " + key,
			text: "Key " + key + " is " + k.GetValidatorStatus() + " on the beacon chain. It is retired when that is final.",
		}
		it.concerns = func(c *access.Caller) bool { return c.SeesKey(k) }
		items = append(items, it)
	}
	return items
}

func slashedItem(view *fsm.View, a *fsmpb.Audit) item {
	return item{
		code: "validator-slashed", object: a.GetObject(), title: slashedTitle, since: httpserver.Time(a.GetWallMs()),
		concerns: formerHolder(view, a),
		text:     withReason("Key "+a.GetObject()+" is retired", a.GetDetail()), action: slashedAction, command: listRetired,
	}
}

// formerHolder returns a filter for the callers that may see the retirement of a key. A caller needs access to the key's
// pool, or to the namespace of the pod that last held the key.
func formerHolder(view *fsm.View, a *fsmpb.Audit) func(*access.Caller) bool {
	pubkey, _ := hex.DecodeString(strings.TrimPrefix(a.GetObject(), "0x"))
	// Parsing the text is safe, because the texts of audit records never change.
	_, holder, found := strings.Cut(a.GetDetail(), "; held by ")
	namespace, _, _ := strings.Cut(holder, "/")
	pool := view.PoolOf(view.Key(pubkey))
	return func(c *access.Caller) bool { return c.HasPool(pool) || (found && c.Sees(namespace, "")) }
}

// isFrontRun reports whether a key was retired because its deposit went to another owner. The argument is the detail of the
// audit record, which has the form "REASON: TEXT".
func isFrontRun(detail string) bool {
	_, rest, _ := strings.Cut(detail, ": ")
	return strings.HasPrefix(rest, fsm.FrontRun)
}

const frontRunAction = "Another party had the key's secret, and probably has the seed. " +
	"Find out who before you pay for more keys of this seed."

func frontRunItem(view *fsm.View, a *fsmpb.Audit) item {
	return item{
		code: "key-front-run", object: a.GetObject(), title: "A deposit went to another owner", since: httpserver.Time(a.GetWallMs()),
		text: withReason("The key is retired", a.GetDetail()), action: frontRunAction, command: listRetired, concerns: formerHolder(view, a),
	}
}

func ignoredItem(a *fsmpb.Audit) item {
	return item{
		code: "stake-change-ignored", object: a.GetObject(), title: "The beacon chain ignored a request",
		since:  httpserver.Time(a.GetWallMs()),
		text:   withReason("A stake change of key "+a.GetObject()+" had no effect", a.GetDetail()),
		action: "Keep the validator running. Repeat the command with a new --id.", command: "keysteward deposits changes",
	}
}

func (s *snapshot) beaconItems() (items []item) {
	for _, m := range s.cluster.Members {
		// Skip an unreachable member. Its last report is never replaced, so the problems in it would never expire.
		if m.State == wire.MemberStateUnreachable {
			continue
		}
		r := s.reports[m.ID]
		for _, p := range r.BeaconProblems {
			it := item{
				code: "beacon-node", object: p.Host, title: "Beacon node " + p.Host + " cannot be used", grace: beaconGrace,
				text:   withReason("Slashings are not noticed, exits and stake changes fail, and new deposits can wait", p.Detail),
				action: "Check the beacon node, or add another to the servers' --beacon-api.",
			}
			if r.BeaconUsable > 0 {
				it.text = withReason("Another beacon node serves", p.Detail)
				it.action = "Check the beacon node."
			}
			if p.Syncing {
				it.grace = beaconSyncingGrace
			}
			items = append(items, it)
		}
	}
	return items
}
