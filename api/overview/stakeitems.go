package overview

import (
	"encoding/hex"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	beaconGrace        = 30 * time.Second
	beaconSyncingGrace = 15 * time.Minute

	slashedTitle       = "A validator was slashed"
	slashedAction      = "Find and stop the second validator client: it may have more of your keys."
	listRetiredCommand = "keysteward keys list --state retired"
)

// slashedItems returns items for slashings that are not finalized yet. They are listed at once,
// because a second validator client could get more keys slashed in the meantime.
func slashedItems(view *fsm.View) (items []item) {
	for k := range view.SlashedKeys() {
		key := httpserver.Hex(k.GetPubkey())
		it := item{
			kind:    attention.ValidatorSlashed,
			object:  key,
			title:   slashedTitle,
			action:  slashedAction,
			command: "keysteward keys show " + key,
			text: "Key " + key + " is " + k.GetValidatorStatus() +
				" on the beacon chain. It is retired when that is final.",
		}
		it.visibleToLimited = func(c *access.Caller) bool { return c.SeesKey(k) }
		items = append(items, it)
	}
	return items
}

// retirementItems returns an item if the record says that a key was retired after a slashing or a
// front-run deposit.
func retirementItems(view *fsm.View, a *fsmpb.Audit) []item {
	r, _ := audit.ParseRetirement(a.GetDetail())
	var it item
	switch {
	case r.Reason == fsm.RetiredSlashed:
		it = item{
			kind: attention.ValidatorSlashed, title: slashedTitle, action: slashedAction,
			text: withReason("Key "+a.GetObject()+" is retired", a.GetDetail()),
		}
	case strings.HasPrefix(r.Text, fsm.FrontRun):
		it = item{
			kind: attention.KeyFrontRun, title: "A deposit went to another owner", action: frontRunAction,
			text: withReason("The key is retired", a.GetDetail()),
		}
	default:
		return nil
	}
	pubkey, _ := hex.DecodeString(strings.TrimPrefix(a.GetObject(), "0x"))
	k := view.Key(pubkey)
	it.visibleToLimited = seesRetirement(r, k, view.PoolOf(k))
	it.object = a.GetObject()
	it.since = httpserver.Time(a.GetWallMs())
	it.command = listRetiredCommand
	return []item{it}
}

// seesRetirement returns a filter for the callers with access to the key's pool, or to the
// namespace of its last holder.
func seesRetirement(r audit.Retirement, k *fsmpb.Key, pool string) func(*access.Caller) bool {
	// The holder is parsed from the record's detail. If the remaining text differs from the key's
	// stored reason, the supposed holder may really be part of a text that an operator wrote.
	if r.Holder == nil || r.Text != k.GetRetiredDetail() {
		return hasPool(pool)
	}
	return func(c *access.Caller) bool { return c.HasPool(pool) || c.Sees(r.Holder.Namespace, "") }
}

const frontRunAction = "Another party had the key's secret, and probably has the seed. " +
	"Find out who before you pay for more keys of this seed."

func ignoredStakeChangeItem(a *fsmpb.Audit) item {
	return item{
		kind:    attention.StakeChangeIgnored,
		object:  a.GetObject(),
		title:   "The beacon chain ignored a request",
		since:   httpserver.Time(a.GetWallMs()),
		text:    withReason("A stake change of key "+a.GetObject()+" had no effect", a.GetDetail()),
		action:  "Keep the validator running. Repeat the command with a new --id.",
		command: "keysteward deposits changes",
	}
}

func (ov *fullOverview) beaconItems() (items []item) {
	for _, m := range ov.cluster.Members {
		// Skip an unreachable member. Its last report is never replaced, so the problems in it
		// would never expire.
		if m.State == wire.MemberStateUnreachable {
			continue
		}
		r := ov.reports[m.ID]
		for _, p := range r.BeaconProblems {
			if r.OtherGenesis.Has(p.Host) { // Another item names the cause.
				continue
			}
			it := item{
				kind:   attention.BeaconNode,
				object: p.Host,
				title:  "Beacon node " + p.Host + " cannot be used",
				grace:  beaconGrace,
				text: withReason(
					"Slashings are not noticed, exits and stake changes fail, and new deposits can wait",
					p.Detail),
				action: "Check the beacon node, or add another to the servers' --beacon-api.",
			}
			if r.BeaconUsable > 0 {
				it.text = withReason("Another beacon node serves", p.Detail)
				it.action = "Check the beacon node."
			}
			if p.Behind {
				it.reason = reasonBehind
				it.title = "Beacon node " + p.Host + " is behind"
				it.text = withReason(
					"It does not say that it is syncing, and is used only if no other beacon node serves",
					p.Detail)
				it.action = "Check that the beacon node has peers, and that its execution client runs."
			}
			if p.Syncing {
				it.grace = beaconSyncingGrace
			}
			items = append(items, it)
		}
	}
	return items
}
