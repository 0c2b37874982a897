package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/format"
)

const depositsListCommand = "keysteward deposits list"

// depositAdvice is keyed by the reason why deposits are waiting. Its entries override the default
// grace period and the suggested action in [stateScan.waitingItem].
var depositAdvice = map[waiting.Code]struct {
	grace  time.Duration
	action string
	// intended marks a reason that results from the configuration. Such a reason is listed only
	// while pods wait for keys.
	intended bool
}{
	waiting.Unconfigured:     {intended: true, action: "Set --execution-rpc on the servers, or import keys."},
	waiting.DepositsOff:      {intended: true, action: "Remove --deposits off from the servers, or import keys."},
	waiting.DailyLimit:       {intended: true, action: "Wait, or raise the servers' --max-deposits-per-day."},
	waiting.FeeCapReached:    {action: "Wait for lower fees, or raise the servers' --max-fee-gwei."},
	waiting.ChainUnreachable: {action: "Check the execution client of --execution-rpc."},
	waiting.ChainSyncing:     {grace: 15 * time.Minute, action: "Wait, or add a synced client to --execution-rpc."},
	waiting.BeaconSyncing:    {grace: 30 * time.Minute, action: "Check the beacon node of --beacon-api."},
	waiting.ForeignGenesis: {
		action: "Point --execution-rpc at the original chain. If that no longer exists, create a new cluster.",
	},
	waiting.IndexingEvents: {grace: time.Hour},
	waiting.SearchingSeed:  {grace: time.Hour},
}

func (sc *stateScan) podsWait(caller *access.Caller) bool {
	return slices.ContainsFunc(sc.largestNamespaces, func(n *namespaceCounts) bool {
		return n.waitingPods > 0 && caller.Sees(n.name, "")
	})
}

// awaitsSetup reports whether a cluster is meant for validators, because it has a network or a
// pool, but has no key yet. A cluster whose keys are all imported works without a seed.
func awaitsSetup(view *fsm.View, network string) bool {
	// A node that has not received the cluster's state yet cannot know what is missing.
	hasState := view.Meta().GetClusterId() != ""
	hasNamedPool := view.PoolByID(1) != nil // IDs of named pools count from 1.
	forValidators := network != "" || hasNamedPool
	return hasState && forValidators && !hasAny(view.Keys(nil))
}

func (sc *stateScan) seedItem(text string) item {
	return item{
		kind: attention.SeedMissing, title: "The cluster has no seed", text: text, visibleToLimited: sc.podsWait,
		action: "If this cluster replaces a lost one, restore a backup. " +
			"Otherwise set the seed and keep its mnemonic, or import keys.",
		command: "keysteward init",
	}
}

func (sc *stateScan) stopItem(a *fsmpb.Account, stop *fsmpb.Stop) item {
	it := item{
		kind:             attention.DepositsStopped,
		object:           httpserver.Hex(a.GetAddress()),
		title:            "Deposits are stopped",
		since:            httpserver.Time(stop.GetSinceWallMs()),
		visibleToLimited: sc.podsWait,
		command:          "keysteward deposits resume",
	}
	kinds := fsm.StopKindsOf(stop.GetReason())
	it.text = withReason(stopAdvice[kinds[0]].text, stop.GetReason())
	if kinds[0] == fsm.StoppedByHold {
		it.text = stopAdvice[fsm.StoppedByHold].text
		it.command = "keysteward restore status"
	}
	var actions []string
	if len(kinds) > 1 {
		actions = []string{"Resuming ends all these stops, so first deal with each."}
	}
	for _, kind := range kinds {
		actions = append(actions, stopAdvice[kind].action)
	}
	it.action = strings.Join(actions, " ")
	return it
}

var stopAdvice = map[fsm.StopKind]struct{ text, action string }{
	fsm.StoppedByFrontRun: {"A deposit went to another owner", frontRunAction},
	fsm.StoppedByUnexplainedNonces: {
		"The cluster may lack keys that it paid for",
		"Top-ups are harmless. For missing keys, " +
			"restore a newer backup or restart the nodes with --seed-start-indexes.",
	},
	fsm.StoppedByFork: {
		"A deposit could be lost",
		"Upgrade Keysteward, or make sure that the fork leaves deposits as they are. Then resume.",
	},
	fsm.StoppedByHold: {
		"Payments are held after a restore, because the backup can have orders that were withdrawn or corrected since.",
		"Check what would be paid, correct it, and then resume deposits.",
	},
	fsm.StoppedByOtherSender: {
		"Another program used the funding account",
		"Find out who has the account's key and stop them, then resume. " +
			"A second cluster with the same seed pays deposits twice.",
	},
}

// searchGrace gives the search for genesis validators time to find its first key.
const searchGrace = 30 * time.Second

// cannotSearch reports whether the seed was never searched for deposits, and the leader has no
// execution client to search with.
func (ov *fullOverview) cannotSearch(view *fsm.View) bool {
	return ov.reports[ov.cluster.Leader].WithoutExecution && !view.Meta().GetSeedSearch().GetDone()
}

// unsearchedItems reports a seed that may have validators which the cluster cannot find. The item
// disappears as soon as the cluster has a key, because a cluster for imported keys or genesis
// validators needs no search.
func (ov *fullOverview) unsearchedItems(view *fsm.View, network string) []item {
	seeded := view.Secret(fsm.SecretSeed) != nil
	if !seeded || !ov.cannotSearch(view) || !awaitsSetup(view, network) {
		return nil
	}
	return []item{{
		kind: attention.SeedUnsearched, title: "The seed was not searched for deposits", grace: searchGrace,
		text: "The cluster has no validator keys. If the mnemonic was used before, " +
			"its validators with a deposit cannot be found without an execution client.",
		action: "Import your keystores, or set --execution-rpc on the servers, which also works with --deposits off.",
	}}
}

func (ov *fullOverview) depositItems(view *fsm.View, network string) []item {
	return append(ov.paymentItems(view, network), ov.unsearchedItems(view, network)...)
}

func (sc *stateScan) paymentItems(view *fsm.View, network string) (items []item) {
	for a := range view.Accounts() {
		if stop := view.StopOf(a); stop != nil {
			items = append(items, sc.stopItem(a, stop))
		}
	}
	status := view.DepositStatus()
	podsWait := sc.podsWait(&access.Caller{}) // A caller without limits sees all pods.
	seeded := view.Secret(fsm.SecretSeed) != nil
	switch code := waiting.Code(status.GetCode()); {
	case view.RestoreOpen(), code == waiting.Stopped:
		// Restores and stops have items of their own.
	case !seeded && view.Shortfall() > 0:
		items = append(items, sc.seedItem("Pods wait for keys, which are derived from the seed."))
	case !seeded && awaitsSetup(view, network):
		items = append(items, sc.seedItem("It has no validator keys, and cannot generate any."))
	case code == "", code == waiting.SeedMissing, depositAdvice[code].intended && !podsWait:
		// Nothing waits, or the wait needs no attention.
	default:
		items = append(items, sc.waitingItem(status))
	}
	return items
}

func (sc *stateScan) waitingItem(status *fsmpb.DepositStatus) item {
	code := waiting.Code(status.GetCode())
	f := status.GetFunds()
	it := item{
		kind:             attention.DepositsWaiting,
		title:            "Deposits wait",
		since:            httpserver.Time(status.GetSinceWallMs()),
		visibleToLimited: sc.podsWait,
		text:             withReason("Reason "+string(code), status.GetDetail()),
		grace:            cmp.Or(depositAdvice[code].grace, 30*time.Second),
		action:           cmp.Or(depositAdvice[code].action, "Remove the cause. Deposits then continue automatically."),
		command:          depositsListCommand,
	}
	if code != waiting.InsufficientFunds {
		return it
	}
	it.object = httpserver.Hex(f.GetAccount())
	it.kind = attention.FundsLow
	it.title = "Funding account is low"
	it.grace = 0
	it.action = "Send ETH to the funding account. Deposits then continue automatically."
	// Show the missing amount only if it is positive. It can be zero, because the stored balance
	// can be older than the report that funds are insufficient.
	if missing := parseWei(f.GetMissingWei()); missing.Sign() > 0 {
		it.text = format.Count(int(httpserver.Int(f.GetWaiting())), "deposit waits", "deposits wait") + " for money."
		it.action = fmt.Sprintf("Send at least %s ETH to %s. Deposits then continue automatically.",
			format.Hundredths(missing, format.ETHDigits, true), it.object)
		it.command = ""
	}
	return it
}
