package checks

import (
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/format"
)

var (
	ExitOverdue = &Kind{
		Code: "exit-overdue", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: "an-exit-is-overdue",
		When: "a [submitted exit](../validators/validators.md#voluntary-exit) is still not on the chain after four " +
			"epochs; one item for each pool",
	}
	ExitLimit = &Kind{
		Code: "exit-limit", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: "an-exit-was-refused",
		When: "a pool has reached its [daily limit of exits](../validators/validators.md#limit-exits)",
	}
	ExitOverLimit = &Kind{
		Code: "exit-over-limit", Severity: critical, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: "an-exit-was-refused",
		When: "the [daily limit](../validators/validators.md#limit-exits) refused an exit, and the validator still " +
			"has none; one item for each pool",
		Notes: []string{"The item ends an hour after the last refusal, or when the member that refused restarts."},
	}
	ExitRefused = &Kind{
		Code: "exit-refused", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: "an-exit-was-refused",
		When: "the [ejector's webhook](../validators/pools.md#lido) refused a request, " +
			"and the validator is not exiting yet",
		Notes: []string{"The item lasts at most a day, or 20 minutes if the validator is unknown."},
	}
)

// overdueExits counts the overdue exits of one pool. key and submitted describe the oldest exit.
type overdueExits struct {
	count     int
	key       []byte
	submitted time.Time
}

var lateExits = Check{Kinds: []*Kind{ExitOverdue}, Find: overdueExitItems}

// overdueExitItems returns one item for each pool with submitted exits that the chain still lacks.
// It needs only the replicated state, so a change of the leader neither ends nor delays an item.
func overdueExitItems(f *facts.Facts) (items []Item) {
	overdueAfter := beacon.ExitOverdueAfter(f.Epoch)
	byPool := make(map[string]overdueExits)
	for k, exit := range f.View.AwaitedExits() {
		submitted := httpserver.Time(exit.GetSinceWallMs())
		if f.At.Sub(submitted) < overdueAfter {
			continue
		}
		overdue := byPool[f.View.PoolOf(k)]
		overdue.count++
		if overdue.key == nil || submitted.Before(overdue.submitted) {
			overdue.key = k.GetPubkey()
			overdue.submitted = submitted
		}
		byPool[f.View.PoolOf(k)] = overdue
	}
	for pool, overdue := range byPool {
		key := httpserver.Hex(overdue.key)
		it := Item{
			Kind:  ExitOverdue,
			Scope: scope.Pool(pool),
			Since: overdue.submitted.Add(overdueAfter),
			Title: "Exits of pool " + pool + " do not reach the chain",
			Text: fmt.Sprintf("The beacon chain has not included %s. The oldest is for key %s.",
				format.Plural(overdue.count, "submitted exit"), key),
			Action: "Sign each exit with keysteward keys exit PUBLICKEY --print, and submit it elsewhere, such as to " +
				"another beacon node. The leader keeps sending the exits, but Lighthouse does not broadcast a " +
				"repeated exit. Also check that the beacon nodes have peers, and read the leader's log.",
			Command: "keysteward keys show " + key,
		}
		if f.View.IsAfterIzar() {
			it.Action = "Izar has ended signed exits. Exit each validator with keysteward deposits withdraw --exit."
		}
		items = append(items, it)
	}
	return items
}

var exitLimits = Check{
	Kinds: []*Kind{ExitLimit, ExitOverLimit},
	Find:  func(f *facts.Facts) []Item { return append(exitLimitItems(f), overLimitItems(f)...) },
}

func exitLimitItems(f *facts.Facts) (items []Item) {
	for _, pool := range slices.AppendSeq([]*fsmpb.Pool{nil}, f.View.Pools()) {
		if limit := f.ExitLimit; limit.Most > 0 && f.View.ExitsToward(limit, pool.GetId()) >= int(limit.Most) {
			items = append(items, exitLimitItem(f.View.PoolName(pool.GetId()), limit))
		}
	}
	return items
}

func exitLimitItem(pool string, limit fsm.DailyExitLimit) Item {
	refused := "Further ones are refused."
	if limit.ExemptsAdmins {
		refused = "Only admins get further ones."
	}
	return Item{
		Kind:  ExitLimit,
		Scope: scope.Pool(pool),
		Title: "Pool " + pool + " has reached its daily limit of exits",
		Text: fmt.Sprintf("Exits were signed or requested for %s within 24 hours. %s",
			format.Plural(int(limit.Most), "validator"), refused),
		Action: "If you did not expect them, revoke the token that the audit log names. " +
			"Otherwise wait, or raise --max-exits-per-day.",
		Command: "keysteward audit list",
	}
}

// overLimitItems returns one item for each pool, even if several leaders have refused its exits.
func overLimitItems(f *facts.Facts) (items []Item) {
	latest := make(map[string]facts.RefusedExit)
	for _, report := range f.Reachable() {
		for _, r := range report.RefusedExits {
			if r.OverLimit && r.Last.After(latest[r.Pool].Last) {
				latest[r.Pool] = r
			}
		}
	}
	remedy := "raise --max-exits-per-day on all servers."
	if f.ExitLimit.ExemptsAdmins {
		remedy = "let an admin exit the validators, or set --max-exits-per-day on all servers."
	}
	for pool, r := range latest {
		items = append(items, Item{
			Kind:  ExitOverLimit,
			Scope: scope.Pool(pool),
			Since: r.First,
			Title: "The daily limit refuses exits of pool " + pool,
			Text: fmt.Sprintf("The exits of %s were refused, first for key %s. A protocol can fine late exits.",
				format.Plural(r.Count, "validator"), r.Key),
			Action: "If you did not expect these requests, revoke the token that the audit log names. Otherwise " +
				remedy,
			Command: "keysteward audit list",
		})
	}
	return items
}

var refusedExits = Check{Kinds: []*Kind{ExitRefused}, Find: refusedExitItems}

// refusedExitItems returns one item for each validator whose exit was refused, even if several
// members refused it.
func refusedExitItems(f *facts.Facts) (items []Item) {
	latest := make(map[[2]string]facts.RefusedExit)
	for _, report := range f.Reachable() {
		for _, r := range report.RefusedExits {
			if key := [2]string{r.Pool, r.Key}; !r.OverLimit && r.Last.After(latest[key].Last) {
				latest[key] = r
			}
		}
	}
	for _, r := range latest {
		it := Item{
			Kind:   ExitRefused,
			Since:  r.First,
			Title:  "An exit request was refused",
			Text:   withReason("The ejector's webhook refused "+format.Plural(r.Count, "request"), r.Detail),
			Action: "Remove the cause. The ejector repeats its request automatically. Lido penalizes late exits.",
		}
		if r.Pool != "" {
			it.Scope = scope.Pool(r.Pool)
		}
		if r.Key != "" {
			it.Scope = scope.HiddenKey(r.Key).AlsoFor(it.Scope)
			it.Text = withReason("The ejector's webhook refused the exit of key "+r.Key, r.Detail)
			it.Command = "keysteward keys exit " + r.Key
		}
		items = append(items, it)
	}
	return items
}
