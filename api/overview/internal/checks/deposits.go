package checks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/depositwait"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/format"
)

var (
	DepositsStopped = &Kind{
		Code: "deposits-stopped", Severity: critical, Area: wire.AreaDeposits,
		Alert: generalAlert, Runbook: "deposits-are-stopped",
		When: "another program used the funding account, a deposit was front-run, " +
			"the chain runs an [unknown fork](../validators/forks.md#later-forks), " +
			"or a restore [holds payments](../operate/restores.md#resume-payments) or found no key for a transaction",
	}
	SeedMissing = &Kind{
		Code: "seed-missing", Severity: warning, Area: wire.AreaDeposits,
		Alert: generalAlert, Runbook: remedyTable,
		When: "there is no seed, and either pods need new keys, or the cluster has a network or a pool but no key",
	}
	DepositsWaiting = &Kind{
		Code: "deposits-waiting", Severity: warning, Area: wire.AreaDeposits,
		Alert: "KeystewardDepositsWait", Runbook: remedyTable,
		When: "deposits have [waited](../runbook.md#deposits-wait) for 30 seconds",
		Notes: []string{"The item appears only after 15 to 60 minutes if the reason is syncing or indexing. A " +
			"limit that you set raises the item only while pods are waiting for keys."},
	}
	FundsLow = &Kind{
		Code: "funds-low", Severity: warning, Area: wire.AreaDeposits,
		Alert: "KeystewardDepositsWaitForMoney", Runbook: remedyTable,
		When: "the funding account cannot pay the next deposit",
	}
)

const (
	depositsListCommand = "keysteward deposits list"
	adviceDepositsWait  = "Tell the cluster's operator. Deposits continue automatically once the cause is removed."
)

// depositAdvice is keyed by the reason why deposits are waiting. Its entries override the default
// grace period and the suggested action in [waitingItem].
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
	waiting.AboveDailyLimit:  {action: "Raise the servers' --max-deposits-per-day, or lower the pool's amount."},
	waiting.FeeCapReached:    {action: "Wait for lower fees, or raise the servers' --max-fee-gwei."},
	waiting.ChainUnreachable: {action: "Check the execution client of --execution-rpc."},
	waiting.ChainSyncing:     {grace: 15 * time.Minute, action: "Wait, or add a synced client to --execution-rpc."},
	waiting.BeaconSyncing:    {grace: 30 * time.Minute, action: "Check the beacon node of --beacon-api."},
	waiting.ForeignGenesis: {
		action: "Point --execution-rpc at the original chain. If that no longer exists, create a new cluster.",
	},
	waiting.BeforeIzar: {
		action: "Import keys, or order fewer. To accept the risk, set --deposits-before-izar on the servers.",
	},
	waiting.AdoptedKeys: {
		action: "Confirm, move or retire the adopted keys. Confirming a key that still signs elsewhere gets it slashed.",
	},
	waiting.IndexingEvents: {grace: time.Hour},
	waiting.SearchingSeed:  {grace: time.Hour},
}

var pendingDeposits = Check{Kinds: []*Kind{DepositsStopped, SeedMissing, DepositsWaiting, FundsLow}, Find: depositItems}

func depositItems(f *facts.Facts) (items []Item) {
	for a := range f.View.Accounts() {
		if stop := f.View.StopOf(a); stop != nil {
			items = append(items, stopItem(f, a, stop))
		}
	}
	status := f.View.DepositStatus()
	podsWait := slices.ContainsFunc(f.LargestNamespaces, func(n *facts.NamespaceCounts) bool {
		return n.WaitingPods > 0
	})
	seeded := f.View.Secret(fsm.SecretSeed) != nil
	switch code := waiting.Code(status.GetCode()); {
	case f.View.RestoreOpen(), code == waiting.Stopped:
		// Restores and stops have items of their own.
	case !seeded && f.View.Shortfall() > 0:
		items = append(items, seedItem(f, "Pods wait for keys, which are derived from the seed."))
	case !seeded && awaitsSetup(f.View, f.Network):
		it := seedItem(f, "It has no validator keys, and cannot generate any.")
		it.Scope = it.Scope.AlsoFor(everyPool(f.View)...)
		items = append(items, it)
	case code == "", code == waiting.SeedMissing, depositAdvice[code].intended && !podsWait:
		// Nothing waits, or the wait needs no attention.
	default:
		items = append(items, waitingItem(f, status))
	}
	return items
}

// whoeverWaits is the cluster, and is also visible to the callers whose pools or pods need a
// deposit.
func whoeverWaits(f *facts.Facts) scope.Scope {
	var parts []scope.Scope
	for _, w := range f.DepositWaiters {
		if w.Namespace == "" {
			parts = append(parts, scope.Pool(w.Pool))
		} else {
			parts = append(parts, scope.PodsInPool(w.Namespace, w.Pool))
		}
	}
	return scope.Cluster().AlsoFor(parts...)
}

// everyPool returns a scope for each pool, including the default pool.
func everyPool(view *fsm.View) []scope.Scope {
	pools := []scope.Scope{scope.Pool(fsm.DefaultPool)}
	for pool := range view.Pools() {
		pools = append(pools, scope.Pool(pool.GetName()))
	}
	return pools
}

// awaitsSetup reports whether a cluster is meant for validators, because it has a network or a
// pool, but has no key yet. A cluster whose keys are all imported works without a seed.
func awaitsSetup(view *fsm.View, network string) bool {
	// A node that has not received the cluster's state yet cannot know what is missing.
	hasState := view.Meta().GetClusterId() != ""
	hasNamedPool := view.PoolByID(1) != nil // IDs of named pools count from 1.
	forValidators := network != "" || hasNamedPool
	return hasState && forValidators && !facts.HasAny(view.Keys(nil))
}

func seedItem(f *facts.Facts, text string) Item {
	return Item{
		Kind: SeedMissing, Title: "The cluster has no seed", Text: text, Scope: whoeverWaits(f),
		Action: "If this cluster replaces a lost one, restore a backup. " +
			"Otherwise set the seed and keep its mnemonic, or import keys.",
		Command: "keysteward init",
		Brief:   briefly("It cannot generate keys.", "Ask the cluster's operator to set the seed."),
	}
}

func stopItem(f *facts.Facts, a *fsmpb.Account, stop *fsmpb.Stop) Item {
	it := Item{
		Kind:    DepositsStopped,
		Object:  httpserver.Hex(a.GetAddress()),
		Title:   "Deposits are stopped",
		Since:   httpserver.Time(stop.GetSinceWallMs()),
		Scope:   whoeverWaits(f),
		Command: "keysteward deposits resume",
		Brief:   briefly("No new keys are paid for until the cluster's operator resumes deposits.", adviceTellOperator),
	}
	kinds := fsm.StopKindsOf(stop.GetReason())
	it.Text = withReason(stopAdvice[kinds[0]].text, stop.GetReason())
	if kinds[0] == fsm.StoppedByHold {
		it.Text = stopAdvice[fsm.StoppedByHold].text
		it.Command = "keysteward restore status"
	}
	var actions []string
	if len(kinds) > 1 {
		actions = []string{"Resuming deposits lifts all these stops at once, so resolve each of them first."}
	}
	for _, kind := range kinds {
		actions = append(actions, stopAdvice[kind].action)
	}
	it.Action = strings.Join(actions, " ")
	return it
}

var stopAdvice = map[fsm.StopKind]struct{ text, action string }{
	fsm.StoppedByFrontRun: {"A deposit went to another owner", frontRunAction},
	fsm.StoppedByUnexplainedNonces: {
		"The cluster may lack keys that it paid for",
		"If the transactions were top-ups, they are harmless. If keys are missing, restore a newer backup or " +
			"restart the nodes with --seed-start-indexes.",
	},
	fsm.StoppedByFork: {
		"A deposit could be lost",
		"Upgrade Keysteward, or make sure that the fork does not change how deposits work. Then resume.",
	},
	fsm.StoppedByHold: {
		"Payments are held after a restore, " +
			"because the backup may contain orders that were withdrawn or corrected later.",
		"Check what would be paid, correct it, and then resume deposits.",
	},
	fsm.StoppedByOtherSender: {
		"Another program used the funding account",
		"Find out who has the account's key and stop them, then resume. " +
			"A second cluster with the same seed pays deposits twice.",
	},
}

func waitingItem(f *facts.Facts, status *fsmpb.DepositStatus) Item {
	code := waiting.Code(status.GetCode())
	funds := status.GetFunds()
	it := Item{
		Kind:    DepositsWaiting,
		Title:   "Deposits wait",
		Since:   httpserver.Time(status.GetSinceWallMs()),
		Scope:   whoeverWaits(f),
		Text:    withReason("Reason "+string(code), status.GetDetail()),
		Grace:   cmp.Or(depositAdvice[code].grace, 30*time.Second),
		Action:  cmp.Or(depositAdvice[code].action, "Remove the cause. Deposits then continue automatically."),
		Command: depositsListCommand,
		Brief:   briefly(withReason("Reason "+string(code), depositwait.Summary(code)), adviceDepositsWait),
	}
	if code == waiting.PQRequests {
		it.Title = "Post-quantum requests wait"
		it.Action = "Remove the cause. The funding account then sends them automatically."
		it.Command = "keysteward deposits changes --state planned"
		it.Scope = scope.Cluster()
	}
	if code != waiting.InsufficientFunds {
		return it
	}
	it.Object = httpserver.Hex(funds.GetAccount())
	it.Kind = FundsLow
	it.Title = "Funding account is low"
	it.Grace = 0
	it.Brief = briefly("Deposits wait for money.", adviceDepositsWait)
	it.Action = "Send ETH to the funding account. Deposits then continue automatically."
	// Show the missing amount only if it is positive. It can be zero, because the stored balance
	// can be older than the report that funds are insufficient.
	if missing := facts.ParseWei(funds.GetMissingWei()); missing.Sign() > 0 {
		deposits := int(httpserver.Int(funds.GetWaiting()))
		it.Text = format.Count(deposits, "deposit waits", "deposits wait") + " for money."
		it.Action = fmt.Sprintf("Send at least %s ETH to %s. Deposits then continue automatically.",
			format.Hundredths(missing, format.ETHDigits, true), it.Object)
		it.Command = ""
	}
	return it
}
