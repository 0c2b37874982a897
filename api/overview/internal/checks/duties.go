package checks

import (
	"fmt"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/format"
)

var (
	DutiesMissed = &Kind{
		Code: "duties-missed", Severity: warning, Area: wire.AreaKeys, LosesDuties: true,
		Alert: "KeystewardDutiesMissed", Runbook: "duties-are-missed",
		When: "a pod or a shared pool [misses attestations or sync committee messages](../validators/duties.md#duties)",
	}
	PoolStopped = &Kind{
		Code: "pool-stopped", Severity: critical, Area: wire.AreaKeys, LosesDuties: true,
		Alert: "KeystewardPoolStopped", Runbook: "duties-are-missed",
		When: "no key of a pool attested in the last checked epoch, or in the last four epochs if the pool has " +
			"fewer than four keys",
	}
	KeysIdle = &Kind{
		Code: "keys-idle", Severity: critical, Area: wire.AreaKeys, LosesDuties: true,
		Alert: "KeystewardDutiesMissed", Runbook: "duties-are-missed",
		When: "active validators whose keys no pod holds missed two epochs",
	}
)

const (
	adviceCheckClient     = "Check that its validator client runs, has the keys, and reaches a synced beacon node."
	adviceStopOtherClient = "Find the other validator client, stop it permanently and delete its keystores. "
)

var missTexts = map[wire.MissReason]string{
	wire.MissReasonNotAsked: " The remote signer received no signing requests.",
	wire.MissReasonRefused:  " The remote signer refused its requests.",
	wire.MissReasonLate:     " The remote signer signed, but the attestations were late or not published.",
}

var missedDuties = Check{Kinds: []*Kind{DutiesMissed, PoolStopped, KeysIdle}, Find: dutyItems}

func dutyItems(f *facts.Facts) (items []Item) {
	if f.Chain == nil {
		return nil
	}
	stopped := make(map[string]bool)
	for _, g := range f.Chain.Pools {
		if g.Stopped {
			stopped[g.Pool] = true
			items = append(items, stoppedItem(f, g))
		}
	}
	failingPods := make(map[string]int)
	for _, g := range f.Chain.Pods {
		if g.Pod != "" && g.Failing > 0 {
			failingPods[g.Pool]++
		}
	}
	for _, g := range f.Chain.Pods {
		switch why := f.MissReason(g); {
		case g.Pod == "" && stopped[g.Pool]:
			// The item of the stopped pool covers these keys.
		case g.Pod != "" && !facts.IsHeld(f.View.Allocation(g.Namespace, g.Pod)):
			// The pod no longer holds keys.
		case g.Failing == 0 && g.FailingSync > 0:
			items = append(items, syncItem(f, g))
		case g.Failing == 0, why == wire.MissReasonPaused:
			// A pause has an item of its own.
		case g.Pod == "" && why != wire.MissReasonUnassigned: // The keys belong to a shared pool.
			items = append(items, withMissingOf(poolMissedDutiesItem(g.Pool, missedText(f, g, why)), g))
		case g.Pod == "":
			items = append(items, withMissing(Item{
				Kind:  KeysIdle,
				Scope: scope.Pool(g.Pool),
				Title: "Active validators have no pod",
				Text: fmt.Sprintf("%s of pool %s missed two epochs, up to epoch %d. Stake is being lost.",
					format.Plural(int(g.Failing), "validator"), g.Pool, f.Chain.Epoch),
				Action:  "Allocate the keys to a pod, or exit the validators.",
				Command: "keysteward keys list --state free",
			}, g.Missing, int(g.Failing), false))
		default:
			it := missedDutiesItem(&fsmpb.Pod{Namespace: g.Namespace, Name: g.Pod}, missedText(f, g, why))
			if stopped[g.Pool] && failingPods[g.Pool] > 1 {
				// Pods that stop together have one cause.
				it.SummedUpIn = new(scope.Pool(g.Pool))
			}
			items = append(items, withMissingOf(it, g))
		}
	}
	return items
}

var silentKeys = Check{Kinds: []*Kind{DutiesMissed}, Find: silentItems}

// silentItems reports keys that get no signatures, while the chain's results are unknown.
func silentItems(f *facts.Facts) (items []Item) {
	for _, g := range f.Silent.Groups {
		text := fmt.Sprintf("%d of its %s signed no attestation in two epochs.",
			g.Count, format.Plural(g.All, "key"))
		var it Item
		if g.Pod != nil {
			it = missedDutiesItem(g.Pod, text)
		} else {
			it = poolMissedDutiesItem(g.Pool, text)
		}
		items = append(items, withMissing(it, &g.Missing, g.Count, g.Count < g.All))
	}
	return items
}

func missedDutiesItem(p *fsmpb.Pod, text string) Item {
	it := podItem(DutiesMissed, p, time.Time{})
	it.Title = it.Object + " misses duties"
	it.Text = text
	it.Action = adviceCheckClient
	return it
}

func poolMissedDutiesItem(pool, text string) Item {
	return Item{
		Kind:    DutiesMissed,
		Scope:   scope.Pool(pool),
		Title:   "Pool " + pool + " misses duties",
		Text:    text,
		Command: "keysteward assignments",
		Action:  "Check that the validator clients of its pods run, and reach a synced beacon node.",
	}
}

// withMissing gives an item the start of its fault, and the first of the keys that miss. The text
// names them only if other keys work. m can be nil.
func withMissing(it Item, m *duty.Missing, missing int, othersWork bool) Item {
	it.IsStartUnknown = true
	if m == nil {
		return it
	}
	it.Began = m.Since
	it.MissingKeys = m.Named
	switch named := strings.Join(m.Named, ", "); {
	case !othersWork, named == "":
	case missing == 1:
		it.Text += " The affected key is " + named + "."
	case missing == len(m.Named):
		it.Text += " The affected keys are " + named + "."
	default:
		it.Text += " The first affected keys are " + named + "."
	}
	return it
}

func withMissingOf(it Item, g duty.Group) Item {
	return withMissing(it, g.Missing, int(g.Failing), g.HasWorkingKeys())
}

func missedText(f *facts.Facts, g duty.Group, why wire.MissReason) string {
	if g.Failing > g.MissedAttestations { // Some were outside this epoch's attesting set.
		return fmt.Sprintf("%s missed the last attestation that the chain asked for, up to epoch %d.%s",
			format.Plural(int(g.Failing), "validator"), f.Chain.Epoch, missTexts[why])
	}
	return fmt.Sprintf("%d of its %s for epoch %d did not reach the chain.%s",
		g.MissedAttestations, format.Plural(int(g.Attested+g.MissedAttestations), "attestation"),
		f.Chain.Epoch, missTexts[why])
}

func stoppedItem(f *facts.Facts, pool duty.Group) Item {
	missing := fmt.Sprintf("All %d of its attestations for epoch %d are", pool.MissedAttestations, f.Chain.Epoch)
	if pool.MissedAttestations == 0 { // None of its keys was in this epoch's attesting set.
		missing = fmt.Sprintf("All of its latest attestations up to epoch %d are", f.Chain.Epoch)
	}
	return Item{
		Kind:           PoolStopped,
		Began:          stoppedSince(f, pool.Pool),
		IsStartUnknown: true,
		Scope:          scope.Pool(pool.Pool),
		Title:          "Pool " + pool.Pool + " has stopped attesting",
		Text: missing + " missing from the chain. Its validators are losing stake " +
			"and will miss their block proposals.",
		Action:  "Check that its pods run, and that their validator clients reach the signer and a synced beacon node.",
		Command: "keysteward assignments",
	}
}

// stoppedSince returns when the last of a pool's failing pods stopped, or zero if that is unknown.
func stoppedSince(f *facts.Facts, pool string) (last time.Time) {
	for _, g := range f.Chain.Pods {
		if g.Pool == pool && g.Missing != nil {
			last = duty.LaterOf(last, g.Missing.Since)
		}
	}
	return last
}
