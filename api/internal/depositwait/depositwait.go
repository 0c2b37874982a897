// Package depositwait decides which callers learn that deposits wait, and how much of the reason.
//
// The leader's own text can name the funding account, its balance, hosts, other pools and raw
// errors. So a caller with limits gets a fixed text for the reason's code instead.
package depositwait

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// Waiter is a pool that needs a deposit. Namespace is set if pods of that namespace wait for it.
type Waiter struct{ Pool, Namespace string }

// Waiters returns who is delayed if deposits wait or stop. It visits all requests and pending
// deposits.
func Waiters(view *fsm.View) []Waiter {
	found := make(map[Waiter]bool)
	onlyUnsigned := stopsOnlyUnsigned[waiting.Code(view.DepositStatus().GetCode())]
	for state := fsmpb.DepositState_DEPOSIT_STATE_PLANNED; state < fsmpb.DepositState_DEPOSIT_STATE_FINAL; state++ {
		for d := range view.DepositsIn(state) {
			k := view.Key(d.GetPubkey())
			namespace, _, _ := strings.Cut(k.GetReservedBy(), "/")
			found[Waiter{view.PoolOf(k), namespace}] = true
		}
		if onlyUnsigned {
			break
		}
	}
	for r := range view.Requests() {
		if len(r.GetReserved()) < int(r.GetWant()) && view.MayPayFor(r.GetPool()) {
			found[Waiter{view.PoolName(r.GetPool()), r.GetPod().GetNamespace()}] = true
		}
	}
	for pool := range view.Pools() {
		if uint64(pool.GetSettings().GetSharedKeys()) > pool.GetCounted() && view.MayPayFor(pool.GetId()) {
			found[Waiter{Pool: pool.GetName()}] = true
		}
	}
	return slices.Collect(maps.Keys(found))
}

// stopsOnlyUnsigned has the reasons that let signed deposits continue.
var stopsOnlyUnsigned = map[waiting.Code]bool{
	waiting.InsufficientFunds: true, waiting.DailyLimit: true, waiting.DepositsOff: true,
	waiting.AboveDailyLimit: true, waiting.OwnerNotAllowed: true, waiting.BLSCredentials: true,
	waiting.BeforeIzar: true, waiting.AdoptedKeys: true, waiting.PQRequests: true,
}

// Concerns reports whether the caller has the whole pool, or the pods that wait.
func (w Waiter) Concerns(c *access.Caller) bool {
	return c.HasPool(w.Pool) || (w.Namespace != "" && c.SeesInPool(w.Namespace, "", w.Pool))
}

// ReasonIfConcerned is like [Reason], but returns the zero value to a caller with limits whom no
// waiter concerns. It calls waiters only if it needs them.
func ReasonIfConcerned(view *fsm.View, c *access.Caller, waiters func(*fsm.View) []Waiter) wire.Reason {
	reason := Reason(view, c)
	concerns := func(w Waiter) bool { return w.Concerns(c) }
	if reason.Code != "" && c.Limited() && !slices.ContainsFunc(waiters(view), concerns) {
		return wire.Reason{}
	}
	return reason
}

// Reason returns why deposits wait, as the caller may read it. It is the zero value if they do not.
func Reason(view *fsm.View, c *access.Caller) wire.Reason {
	s := view.DepositStatus()
	if s.GetCode() == "" {
		return wire.Reason{}
	}
	reason := wire.Reason{Code: s.GetCode(), Detail: s.GetDetail(), Since: httpserver.Time(s.GetSinceWallMs())}
	if c.Limited() {
		reason.Detail = Summary(waiting.Code(s.GetCode()))
	}
	return reason
}

// OfPQRequests returns why post-quantum requests wait, as the caller may read it, or "".
func OfPQRequests(view *fsm.View, c *access.Caller) string {
	s := view.DepositStatus()
	_, reason, waits := strings.Cut(s.GetDetail(), waiting.PQPrefix)
	if code := waiting.Code(s.GetCode()); !waits && stopsAllSigning[code] {
		reason = s.GetDetail()
	}
	if reason != "" && c.Limited() {
		return "the funding account cannot send it at present: the cluster's operator can see why"
	}
	return reason
}

// stopsAllSigning has the reasons that end the controller's pass before it turns to post-quantum
// requests.
var stopsAllSigning = map[waiting.Code]bool{
	waiting.Unconfigured: true, waiting.ChainUnreachable: true, waiting.ChainSyncing: true, waiting.WrongChainID: true,
	waiting.ClientsDisagree: true, waiting.ForeignGenesis: true, waiting.ContractMissing: true, waiting.Failing: true,
}

// Summary describes a reason to callers with limits. It is worded like an error message.
func Summary(code waiting.Code) string {
	return cmp.Or(summaries[code], "the cluster cannot make deposits at present: its operator can see why")
}

var summaries = map[waiting.Code]string{
	waiting.Unconfigured:       "the cluster has no execution client, so it makes no deposits",
	waiting.DepositsOff:        "the cluster's operator has turned deposits off",
	waiting.SeedMissing:        "the cluster has no seed",
	waiting.InsufficientFunds:  "the funding account cannot pay the next deposit",
	waiting.DailyLimit:         "the cluster has reached its daily limit of deposits",
	waiting.FeeCapReached:      "the chain's fees are above the cluster's limit",
	waiting.ChainUnreachable:   "the cluster's execution client is unreachable",
	waiting.ChainSyncing:       "the cluster's execution client is syncing",
	waiting.BeaconUnreachable:  "the cluster's beacon node is unreachable",
	waiting.BeaconSyncing:      "the cluster's beacon node is syncing",
	waiting.IndexingEvents:     "the cluster is reading earlier deposits from the chain",
	waiting.SearchingSeed:      "the cluster is searching the chain for earlier deposits of its seed",
	waiting.RestoreUnconfirmed: "a restore is not confirmed yet",
	waiting.Stopped:            "deposits are stopped until the cluster's operator resumes them",
	waiting.AboveDailyLimit:    "one deposit of a pool exceeds the cluster's daily limit; other pools continue",
	waiting.OwnerNotAllowed:    "the withdrawal address of a pool is disputed or not allowed; other pools continue",
	waiting.BLSCredentials:     "deposits with BLS withdrawal credentials are held; other deposits continue",
	waiting.AdoptedKeys:        "the cluster's operator has yet to decide about validators that its seed already has",
	waiting.PQRequests:         "post-quantum requests wait; deposits continue",
	waiting.BeforeIzar:         "the cluster buys no validators, because they may not be ready for the Izar fork",
}
