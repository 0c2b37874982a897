package checks

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/format"
)

// lastRollout is how long before Izar a pod that would stop becomes critical.
const lastRollout = 3 * 24 * time.Hour

var (
	PQPodsUnready = &Kind{
		Code: "pq-pods-unready", Severity: warning, Area: wire.AreaKeys, IsAhead: true,
		Alert: izarWarningAlert, Runbook: izarRunbook,
		When: "Izar is scheduled, and pods of a pool use the remote signer or lack their " +
			"[post-quantum keystores](../reference/post-quantum.md#keystores-for-pods)",
	}
	PQPodsDeadline = &Kind{
		Code: "pq-pods-deadline", Severity: critical, Area: wire.AreaKeys, IsAhead: true,
		Alert: izarCriticalAlert, Runbook: izarRunbook,
		When: "pods still do so, from three days before Izar",
	}
)

var pqPods = Check{Kinds: []*Kind{PQPodsUnready, PQPodsDeadline}, Find: pqPodItems, WithScan: true}

// stoppingPods has the names of a pool's pods that cannot sign from Izar on.
type stoppingPods struct{ remote, lacking []string }

func findStoppingPods(view *fsm.View) map[string]*stoppingPods {
	byPool := make(map[string]*stoppingPods)
	of := func(pool uint32) *stoppingPods {
		name := view.PoolName(pool)
		if byPool[name] == nil {
			byPool[name] = &stoppingPods{}
		}
		return byPool[name]
	}
	for a := range view.Allocations() {
		if facts.IsHeld(a) && a.GetRemote() {
			pods := of(a.GetPool())
			pods.remote = append(pods.remote, a.GetPod().FullName())
		}
	}
	for m := range view.AllPoolPods() {
		for range view.SharedKeys(m.GetPool()) {
			pods := of(m.GetPool())
			pods.remote = append(pods.remote, m.GetPod().FullName())
			break
		}
	}
	for k := range view.PQKeys() {
		validator := view.Key(k.GetPubkey())
		p := validator.GetHolder()
		a := view.Allocation(p.GetNamespace(), p.GetName())
		hasKey := k.GetHolder().FullName() == p.FullName() && k.GetHolder().GetUid() == p.GetUid()
		if facts.HasKeystores(a) && !hasKey && slices.Contains(view.PQKeysForPod(validator), k) {
			pods := of(a.GetPool())
			pods.lacking = append(pods.lacking, p.FullName())
		}
	}
	return byPool
}

// pqPodItems returns one item for each pool. A validator whose key is not built yet has another.
func pqPodItems(f *facts.Facts) (items []Item) {
	izarAt := f.PQForks().IzarAt
	if izarAt.IsZero() {
		return nil
	}
	byPool := findStoppingPods(f.View)
	for _, pool := range slices.Sorted(maps.Keys(byPool)) {
		pods := byPool[pool]
		it := Item{
			Kind: PQPodsUnready, Scope: scope.Pool(pool), IsStartUnknown: true,
			Title: "Pods of pool " + pool + " cannot sign from Izar on", Command: "keysteward assignments",
		}
		if !f.At.Before(izarAt.Add(-lastRollout)) {
			it.Kind = PQPodsDeadline
		}
		fork := "BLS signatures end with Izar, on " + izarAt.Format(ForkTimeLayout) + "."
		it.Text, it.Action = fork+pods.describe(true), pods.advice()
		it.Brief = func(*access.Caller) Brief { return Brief{Text: fork + pods.describe(false), Action: it.Action} }
		items = append(items, it)
	}
	return items
}

func (p *stoppingPods) describe(withNames bool) (text string) {
	add := func(pods []string, one, several, what string) {
		pods = slices.Compact(slices.Sorted(slices.Values(pods)))
		if len(pods) == 0 {
			return
		}
		text += " " + format.Count(len(pods), one, several) + what
		if withNames {
			text += ": " + FirstNames(pods)
		}
		text += "."
	}
	add(p.remote, "pod uses", "pods use", " the remote signer, which no validator client can do from then on")
	add(p.lacking, "pod lacks", "pods lack", " post-quantum keystores")
	return text
}

func (p *stoppingPods) advice() string {
	var steps []string
	if len(p.remote) > 0 {
		steps = append(steps, "Move the validators from the remote signer to keystores (docs/start/izar.md).")
	}
	return strings.Join(append(steps, "Restart each pod with keysteward allocate --post-quantum, "+
		"and with a Lighthouse or Prysm that supports Izar. Read that command's warnings."), " ")
}

// IzarNotes says what ends without anything that an operator could repair in the cluster.
func IzarNotes(f *facts.Facts, c *access.Caller) (notes []string) {
	if izarAt := f.PQForks().IzarAt; !izarAt.IsZero() && !f.View.IsAfterIzar() {
		var pools []string
		exits := 0
		for _, pool := range slices.Sorted(maps.Keys(f.Endings.SignedExits)) {
			if c.HasPool(pool) {
				pools = append(pools, pool)
				exits += f.Endings.SignedExits[pool]
			}
		}
		if exits > 0 {
			notes = append(notes, "Pools with signed exits that were handed out: "+FirstNames(pools)+
				". The audit log shows them for "+format.Plural(exits, "validator")+". They are void from Izar on, "+
				izarAt.Format(ForkTimeLayout)+": tell their holders to exit through the withdrawal address.")
		}
	}
	return append(notes, prunedKeyNotes(f, c)...)
}

func prunedKeyNotes(f *facts.Facts, c *access.Caller) []string {
	var ends []uint64
	for k := range f.View.PQKeys() {
		if !pq.SizeOf(k).IsPruned() || k.GetReplaced() {
			continue
		}
		validator := f.View.Key(k.GetPubkey())
		if validator.GetRetiredReason() == "" && c.HasPool(f.View.PoolOf(validator)) {
			ends = append(ends, fsm.PQKeyEnd(k))
		}
	}
	if len(ends) == 0 || f.Slot == 0 {
		return nil
	}
	return []string{format.Count(len(ends), "post-quantum key is", "post-quantum keys are") + " pruned. From " +
		f.Clock().TimeOf(slices.Min(ends)).UTC().Format(ForkTimeLayout) + " on, no pod can get the first of them."}
}
