package checks

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

const (
	izarWarningAlert  = "KeystewardIzarUnprepared"
	izarCriticalAlert = "KeystewardIzarStakeAtRisk"
	izarRunbook       = "validators-are-not-ready-for-izar"

	// lastCall is how long before registration closes a missing request becomes critical.
	lastCall = 7 * 24 * time.Hour
)

var (
	PQUnregistered = &Kind{
		Code: "pq-unregistered", Severity: warning, Area: wire.AreaKeys, IsAhead: true,
		Alert: izarWarningAlert, Runbook: izarRunbook,
		When: "Izar is scheduled, and validators of a pool have no " +
			"[final request](../reference/post-quantum.md#states)",
		Notes: []string{"While only Heze is scheduled, `keysteward status` has a note instead."},
	}
	PQDeadline = &Kind{
		Code: "pq-deadline", Severity: critical, Area: wire.AreaKeys, IsAhead: true,
		Alert: izarCriticalAlert, Runbook: izarRunbook,
		When: "validators of a pool have no final request, from a week before registration closes",
	}
)

var pqDeadline = Check{Kinds: []*Kind{PQUnregistered, PQDeadline}, Find: pqDeadlineItems}

// pqPools iterates over the names and counts of the pools with validators, in a fixed order.
func pqPools(f *facts.Facts) iter.Seq2[string, *pq.PoolSummary] {
	return func(yield func(string, *pq.PoolSummary) bool) {
		if f.PQ == nil {
			return
		}
		for _, id := range slices.Sorted(maps.Keys(f.PQ.Pools)) {
			if !yield(f.View.PoolName(id), f.PQ.Pools[id]) {
				return
			}
		}
	}
}

func pqDeadlineItems(f *facts.Facts) (items []Item) {
	forks := f.PQForks()
	if forks.IzarAt.IsZero() {
		return nil
	}
	for name, pool := range pqPools(f) {
		if pool.WithoutFinal() > 0 {
			items = append(items, pqDeadlineItem(f.At, forks, name, pool))
		}
	}
	return items
}

func pqDeadlineItem(now time.Time, forks wire.PQForks, name string, pool *pq.PoolSummary) Item {
	lacking := format.Count(pool.WithoutFinal(), "validator has", "validators have") +
		" neither a post-quantum key nor a consolidation in the finalized state."
	exits := " Izar exits such validators on " + forks.IzarAt.Format(ForkTimeLayout) + "."
	it := Item{
		Kind: PQUnregistered, Scope: scope.Pool(name), Command: pqListCommand(name),
		Title: "Pool " + name + " is not ready for Izar",
		Text: lacking + exits + " Registration is assumed to close on " +
			forks.ClosesAt.Format(ForkTimeLayout) + ".",
		Action: "Run keysteward pq plan, pq build and pq register. A key takes hours to build, so start now.",
	}
	if pool.States[pq.InFile]+pool.States[pq.Sending]+pool.States[pq.Sent] == pool.WithoutFinal() {
		it.Action = "Wait until their requests are final. The owner must send those that are in a file."
	}
	if !now.Before(forks.ClosesAt.Add(-lastCall)) {
		it.Kind = PQDeadline
	}
	switch {
	case !now.Before(forks.IzarAt):
		it.Title = "Pool " + name + " has missed Izar"
		it.Text = fmt.Sprintf("The fork began on %s, and exits each validator without a final request. "+
			"The cluster knows of none for %s.",
			forks.IzarAt.Format(ForkTimeLayout), format.Plural(pool.WithoutFinal(), "validator"))
		it.Action = "Check on the chain that such a validator has exited, and only then retire its key."
		return it
	case !now.Before(forks.ClosesAt):
		it.Title = "Pool " + name + " has probably missed the registration for Izar"
		it.Text = lacking + exits + " Registration is assumed to have closed on " +
			forks.ClosesAt.Format(ForkTimeLayout) + "."
		it.Action = "Check the network's announcement, and register at once if that is still possible. " +
			"Otherwise keep them running until Izar, after which their stake is paid out."
	}
	if n := pool.Problems[pq.BLSCredentials].Count; n > 0 {
		it.Action += " Change the BLS withdrawal credentials (0x00) of " + format.Plural(n, "validator") +
			" to the owner's address before Izar, or that stake is locked."
	}
	return it
}

func pqListCommand(pool string) string { return "keysteward pq list --pool " + shell.Word(pool) }

// PQNotes announces the registration while Heze is scheduled and Izar is not. From then on, items
// do that.
func PQNotes(f *facts.Facts, c *access.Caller) []string {
	forks := f.PQForks()
	if forks.HezeAt.IsZero() || !forks.IzarAt.IsZero() {
		return nil
	}
	var names []string
	validators := 0
	for name, pool := range pqPools(f) {
		if pool.WithoutFinal() > 0 && c.HasPool(name) {
			names = append(names, name)
			validators += pool.WithoutFinal()
		}
	}
	if validators == 0 {
		return nil
	}
	return []string{"Pools that are not ready for the Izar fork, which has no date yet: " + FirstNames(names) +
		". It would exit " + format.Plural(validators, "validator") +
		" without a final post-quantum key or consolidation. Run keysteward pq list."}
}
