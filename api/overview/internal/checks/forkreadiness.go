package checks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/signer"
)

var ForkUnprepared = &Kind{
	Code: "fork-unprepared", Severity: warning, Area: wire.AreaKeys,
	Alert: "KeystewardForkUnprepared", Runbook: "prepare-for-a-fork",
	When: "within 14 days of Gloas or Heze, a beacon node, a validator client or a pool is " +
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

var forkReadiness = Check{Kinds: []*Kind{ForkUnprepared}, Find: forkItems}

// forkItems returns one item for each fork, which lists everything that the fork would break.
func forkItems(f *facts.Facts) (items []Item) {
	for _, fork := range f.NearForks() {
		causes := dateCauses(f, fork)
		if fork.Name == facts.Gloas {
			causes = slices.Concat(causes, builderCauses(f), gasCauses(f))
		}
		causes = slices.DeleteFunc(causes, func(c forkCause) bool { return len(c.names) == 0 })
		if len(causes) > 0 {
			items = append(items, forkItem(f, fork, causes))
		}
	}
	return items
}

func forkItem(f *facts.Facts, fork watcher.Fork, causes []forkCause) Item {
	it := Item{Kind: ForkUnprepared, Object: fork.Name, Title: "Validators are not ready for " + fork.Name}
	it.Text, it.Action = forkTexts(fork, causes)
	it.Text += " " + UncheckedForForks(f)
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
		text, action := forkTexts(fork, own)
		return Brief{Object: fork.Name, Text: text + " Keysteward cannot check everything.", Action: action}
	}
	return it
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

// ClientEpoch returns the epoch that a pod's validator client has for a fork, or nil if that is
// unknown.
func ClientEpoch(n signer.ClientNote, fork watcher.Fork) *uint64 {
	if fork.Name == facts.Heze {
		return n.HezeEpoch
	}
	return n.GloasEpoch
}

// dateCauses names the beacon nodes and validator clients whose own schedule lacks the fork's date.
func dateCauses(f *facts.Facts, fork watcher.Fork) []forkCause {
	nodes := forkCause{
		problem: "Beacon nodes that would leave the chain, because they have no date or an earlier date for the fork",
		remedy:  "Update these beacon nodes and their execution clients.",
	}
	pods := forkCause{
		problem: "Pods that would miss every duty, " +
			"because their validator client has no date or a different date for the fork",
		remedy: "Give these pods an image whose release notes name this date.",
	}
	for _, n := range f.Outlook.Nodes {
		if n.Read && facts.ForkOfNode(n, fork.Name).Epoch != fork.Epoch {
			nodes.add(n.Host, scope.Cluster().AlsoFor(everyPool(f.View)...))
		}
	}
	for _, n := range f.ClientNotes() {
		if epoch := ClientEpoch(n, fork); epoch != nil && *epoch != fork.Epoch {
			pod := scope.PodInPool(n.Namespace, n.Pod, n.Pool)
			pods.add(pod.Name(), pod)
		}
	}
	return []forkCause{nodes, pods}
}

// builderCauses names the pools and pods that register with relays, and have no builders. Pods
// that a pool's builders would not reach are named by client, because the remedy differs.
func builderCauses(f *facts.Facts) []forkCause {
	pools := forkCause{
		problem: "Pools that register with relays but have no builders, and would get no bids from relays",
		remedy: "Add builders to these pools, and set maxExecutionPaymentGwei for each builder. If it is 0, a bid " +
			"that consists only of a promised payment never wins.",
	}
	byAdvice := make(map[string]forkCause)
	for _, n := range f.ClientNotes() {
		switch {
		case !n.NeedsBuilders:
		case n.TakesOnlyOwnBuilders():
			pod := scope.PodInPool(n.Namespace, n.Pod, n.Pool)
			advice := onlyOwnBuildersAdvice(n.Client)
			pods := byAdvice[advice]
			pods.problem = "Pods that register with relays, but whose client takes no builders from the proxy"
			pods.remedy = advice
			pods.add(pod.Name(), pod)
			byAdvice[advice] = pods
		default:
			pools.add(n.Pool, scope.Pool(n.Pool))
		}
	}
	if slices.Contains(pools.names, fsm.DefaultPool) {
		pools.remedy += " The default pool cannot have builders: move its keys to a named pool."
	}
	causes := []forkCause{pools}
	for _, advice := range slices.Sorted(maps.Keys(byAdvice)) {
		causes = append(causes, byAdvice[advice])
	}
	return causes
}

// gasCauses names the pools whose blocks would vote against the scheduled gas limit. No remedy is
// to remove gasLimit, because Nimbus needs it, and any pool can have a Nimbus that is not
// recognized.
func gasCauses(f *facts.Facts) []forkCause {
	scheduled := scheduledGasLimit(f)
	if scheduled == 0 {
		return nil
	}
	other := forkCause{
		problem: fmt.Sprintf("Pools whose gasLimit overrides the network's gas limit of %d", scheduled),
		remedy:  fmt.Sprintf("Change gasLimit to %d in the pools that have another value.", scheduled),
	}
	missing := forkCause{
		problem: fmt.Sprintf("Pools without gasLimit whose Nimbus ignores the network's gas limit of %d", scheduled),
		remedy:  fmt.Sprintf("Set gasLimit to %d in the pools with Nimbus.", scheduled),
	}
	for _, pool := range poolsWithOtherGasLimit(f.View, scheduled) {
		other.add(pool, scope.Pool(pool))
	}
	for _, n := range f.ClientNotes() {
		if n.Client == signer.Nimbus && f.View.Pool(n.Pool).GetSettings().GetGasLimit() == 0 {
			missing.add(n.Pool, scope.Pool(n.Pool))
		}
	}
	if slices.Contains(missing.names, fsm.DefaultPool) {
		missing.remedy += " The default pool cannot have gasLimit: move its keys to a named pool."
	}
	return []forkCause{other, missing}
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

// UncheckedForForks returns a sentence that lists the preparations that the cluster cannot check.
func UncheckedForForks(f *facts.Facts) string {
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
	if f.HezeDate().Name == "" {
		unchecked = append(unchecked, "Heze, because no beacon node has a date for it")
	}
	switch pools := poolsWithOtherGasLimit(f.View, 0); {
	case !f.IsGloasNear():
	case scheduledGasLimit(f) != 0:
		unchecked = append(unchecked, "whether a pool needs gasLimit for a Nimbus that no proxy has recognized")
	case len(pools) > 0:
		unchecked = append(unchecked, "gasLimit, because no beacon node has a schedule for it ("+FirstNames(pools)+")")
	}
	return "Not checked: " + strings.Join(unchecked, "; ") + "."
}
