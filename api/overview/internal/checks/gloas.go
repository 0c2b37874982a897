package checks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

var ForkUnprepared = &Kind{
	Code: "fork-unprepared", Severity: warning, Area: wire.AreaKeys,
	Alert: "KeystewardForkUnprepared", Runbook: "prepare-for-a-fork",
	When: "within 14 days of Gloas, a beacon node, a validator client or a pool is " +
		"[not ready for it](../validators/forks.md#what-status-checks)",
}

// forkCause is one reason why the fork would cost duties or fees.
type forkCause struct {
	// names has the affected beacon nodes, pods or pools, and scopes has the scope of each.
	names           []string
	scopes          []scope.Scope
	problem, remedy string
}

func (c *forkCause) add(name string, s scope.Scope) {
	c.names = append(c.names, name)
	c.scopes = append(c.scopes, s)
}

// visibleTo returns the part of the cause that concerns the caller.
func (c *forkCause) visibleTo(caller *access.Caller) forkCause {
	part := forkCause{problem: c.problem, remedy: c.remedy}
	for i, s := range c.scopes {
		switch {
		case !s.IsVisibleTo(caller):
		case s.IsCluster():
			part.add("one or more of the cluster's", s)
			part.remedy = "Tell the cluster's operator about the beacon nodes."
		default:
			part.add(c.names[i], s)
		}
	}
	return part
}

var gloasReadiness = Check{Kinds: []*Kind{ForkUnprepared}, Find: gloasItems}

// gloasItems returns one item that lists everything that the fork would break.
func gloasItems(f *facts.Facts) []Item {
	if !f.IsGloasNear() {
		return nil
	}
	causes := gloasCauses(f)
	if len(causes) == 0 {
		return nil
	}
	it := Item{Kind: ForkUnprepared, Object: f.Gloas.Name, Title: "Validators are not ready for Gloas"}
	it.Text, it.Action = forkTexts(f.Gloas, causes)
	it.Text += " " + UncheckedForGloas(f)
	for _, c := range causes {
		it.Scope = it.Scope.AlsoFor(c.scopes...)
	}
	it.Brief = func(caller *access.Caller) Brief {
		var own []forkCause
		for _, c := range causes {
			if part := c.visibleTo(caller); len(part.names) > 0 {
				own = append(own, part)
			}
		}
		text, action := forkTexts(f.Gloas, own)
		return Brief{Object: f.Gloas.Name, Text: text + " Keysteward cannot check everything.", Action: action}
	}
	return []Item{it}
}

func forkTexts(fork watcher.Fork, causes []forkCause) (text, action string) {
	texts := []string{fmt.Sprintf("The fork applies from epoch %d, on %s.", fork.Epoch, fork.At.Format(ForkTimeLayout))}
	var remedies []string
	for _, c := range causes {
		texts = append(texts, c.problem+": "+FirstNames(c.names)+".")
		remedies = append(remedies, c.remedy)
	}
	remedies = append(remedies, "The checklist is in docs/validators/forks.md.")
	return strings.Join(texts, " "), strings.Join(remedies, " ")
}

func gloasCauses(f *facts.Facts) []forkCause {
	nodes := forkCause{
		problem: "Beacon nodes that would leave the chain, because they have no date or an earlier date for the fork",
		remedy:  "Update these beacon nodes and their execution clients.",
	}
	pods := forkCause{
		problem: "Pods that would miss every duty, because their validator client does not serve builder_config " +
			"and probably does not support the fork",
		remedy: "Update the image of these pods.",
	}
	dates := forkCause{
		problem: "Pods that would miss every duty, " +
			"because their validator client has no date or a different date for the fork",
		remedy: "Give these pods an image whose release notes name this date.",
	}
	builders := forkCause{
		problem: "Pools that register with relays but have no builders, and would get no bids from relays",
		remedy: "Add builders to these pools, and set maxExecutionPaymentGwei for each builder. If it is 0, a bid " +
			"that consists only of a promised payment never wins.",
	}
	gas := forkCause{
		problem: fmt.Sprintf("Pools whose gasLimit overrides the network's gas limit of %d", scheduledGasLimit(f)),
		remedy:  "Remove gasLimit from these pools once the fork has begun, or set it to the network's gas limit.",
	}
	for _, n := range f.Outlook.Nodes {
		if n.Read && n.Gloas.Epoch != f.Gloas.Epoch {
			nodes.add(n.Host, scope.Cluster().AlsoFor(everyPool(f.View)...))
		}
	}
	for _, n := range f.ClientNotes() {
		pod := scope.PodInPool(n.Namespace, n.Pod, n.Pool)
		if n.GloasEpoch != nil && *n.GloasEpoch != f.Gloas.Epoch {
			dates.add(pod.Name(), pod)
		} else if n.LacksBuilderConfig {
			pods.add(pod.Name(), pod)
		}
		if n.NeedsBuilders {
			builders.add(n.Pool, scope.Pool(n.Pool))
		}
	}
	if slices.Contains(builders.names, fsm.DefaultPool) {
		builders.remedy += " The default pool cannot have builders: move its keys to a named pool."
	}
	if scheduled := scheduledGasLimit(f); scheduled != 0 {
		for _, pool := range poolsWithOtherGasLimit(f.View, scheduled) {
			gas.add(pool, scope.Pool(pool))
		}
	}
	return slices.DeleteFunc([]forkCause{nodes, dates, pods, builders, gas}, func(c forkCause) bool {
		return len(c.names) == 0
	})
}

// scheduledGasLimit returns the gas limit that the network has scheduled. It returns 0 if no beacon
// node with the right date for the fork knows that limit.
func scheduledGasLimit(f *facts.Facts) (gas uint64) {
	for _, n := range f.Outlook.Nodes {
		if n.Gloas.Epoch == f.Gloas.Epoch {
			gas = cmp.Or(gas, n.GasLimit)
		}
	}
	return gas
}

func poolsWithOtherGasLimit(view *fsm.View, gas uint64) (names []string) {
	for pool := range view.Pools() {
		if own := pool.GetSettings().GetGasLimit(); own != 0 && own != gas {
			names = append(names, pool.GetName())
		}
	}
	return names
}

// UncheckedForGloas returns a sentence that lists the preparations that the cluster cannot check.
func UncheckedForGloas(f *facts.Facts) string {
	unchecked := []string{
		"execution clients", "beacon nodes that are not in --beacon-api", "pods without the proxy's --keymanager-url",
		"the fork schedule of validator clients, except for Lighthouse",
		"whether a client signs the fork's messages remotely",
	}
	var silent []string
	for _, n := range f.Outlook.Nodes {
		if !n.Read {
			silent = append(silent, n.Host)
		}
	}
	if len(silent) > 0 {
		unchecked = append(unchecked, "beacon nodes that have not answered ("+FirstNames(silent)+")")
	}
	if pools := poolsWithOtherGasLimit(f.View, 0); len(pools) > 0 && scheduledGasLimit(f) == 0 {
		unchecked = append(unchecked, "gasLimit, because no beacon node has a schedule for it ("+FirstNames(pools)+")")
	}
	return "Not checked: " + strings.Join(unchecked, "; ") + "."
}
