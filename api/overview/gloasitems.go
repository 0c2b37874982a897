package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/format"
)

// gloasDate returns the latest date of Gloas that this version or a beacon node knows, because a
// fork is only ever postponed. It returns the zero value if no date is known.
func (s *Service) gloasDate(o beacon.Outlook) (latest beacon.Fork) {
	if !s.cfg.Gloas.IsZero() && s.cfg.Epoch > 0 {
		epoch := uint64(max(0, s.cfg.Gloas.Sub(s.cfg.Genesis)/s.cfg.Epoch))
		latest = beacon.Fork{Name: "Gloas", Epoch: epoch, At: s.cfg.Gloas}
	}
	for _, n := range o.Nodes {
		if n.Gloas.At.After(latest.At) {
			latest = n.Gloas
		}
	}
	return latest
}

// isGloasNear reports whether the fork is at most two weeks in the future or in the past. A chain
// that starts with Gloas at genesis has nothing to prepare.
func (ov *fullOverview) isGloasNear() bool {
	return ov.gloas.Epoch > 0 && ov.gloas.At.Sub(ov.at).Abs() <= beacon.ForkNotice
}

// clientNotes returns what the reachable members report about validator clients. A pod can have
// several notes.
func (ov *fullOverview) clientNotes() (notes []signer.ClientNote) {
	for _, m := range ov.cluster.Members {
		if r := ov.reports[m.ID]; !r.unreachable {
			notes = append(notes, r.Clients...)
		}
	}
	return notes
}

// forkCause is one reason why the fork would cost duties or fees.
type forkCause struct {
	// names has the affected beacon nodes, pods or pools.
	names           []string
	problem, remedy string
}

func (ov *fullOverview) gloasCauses(view *fsm.View) []forkCause {
	nodes := forkCause{
		problem: "Beacon nodes that lack the fork or have an earlier date, and would leave the chain",
		remedy:  "Update these beacon nodes and their execution clients.",
	}
	pods := forkCause{
		problem: "Pods whose validator client does not serve builder_config, " +
			"and so seems to lack the fork and would miss every duty",
		remedy: "Update the image of these pods.",
	}
	dates := forkCause{
		problem: "Pods whose validator client has no date for the fork, or another one, and would miss every duty",
		remedy:  "Give these pods an image whose release notes name this date.",
	}
	builders := forkCause{
		problem: "Pools that register with relays but have no builders, and would get no bids from relays",
		remedy: "Add builders to these pools, and choose maxExecutionPaymentGwei for each: " +
			"with 0, a relay that only promises never wins.",
	}
	gas := forkCause{
		problem: fmt.Sprintf("Pools whose gasLimit overrides the network's %d", ov.scheduledGasLimit()),
		remedy:  "Remove gasLimit from these pools once the fork has begun, or set it to the network's.",
	}
	for _, n := range ov.outlook.Nodes {
		if n.Read && n.Gloas.Epoch != ov.gloas.Epoch {
			nodes.names = append(nodes.names, n.Host)
		}
	}
	for _, n := range ov.clientNotes() {
		if n.GloasEpoch != nil && *n.GloasEpoch != ov.gloas.Epoch {
			dates.names = append(dates.names, format.PodName(n.Namespace, n.Pod))
		} else if n.LacksBuilderConfig {
			pods.names = append(pods.names, format.PodName(n.Namespace, n.Pod))
		}
		if n.NeedsBuilders {
			builders.names = append(builders.names, n.Pool)
		}
	}
	if slices.Contains(builders.names, fsm.DefaultPool) {
		builders.remedy += " The pool default has none: move its keys to a named pool."
	}
	if scheduled := ov.scheduledGasLimit(); scheduled != 0 {
		gas.names = poolsWithOtherGasLimit(view, scheduled)
	}
	return slices.DeleteFunc([]forkCause{nodes, dates, pods, builders, gas}, func(c forkCause) bool {
		return len(c.names) == 0
	})
}

// scheduledGasLimit returns the gas limit that the network has scheduled. It returns 0 if no beacon
// node with the right date for the fork knows that limit.
func (ov *fullOverview) scheduledGasLimit() (gas uint64) {
	for _, n := range ov.outlook.Nodes {
		if n.Gloas.Epoch == ov.gloas.Epoch {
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

// uncheckedForGloas returns a sentence that lists the preparations that the cluster cannot check.
func (ov *fullOverview) uncheckedForGloas(view *fsm.View) string {
	unchecked := []string{
		"execution clients", "beacon nodes that are not in --beacon-api", "pods without the proxy's --keymanager-url",
		"the fork schedule of validator clients, except Lighthouse's with proxy and nodes from version 0.8.0 on",
		"whether a client signs the fork's messages remotely",
	}
	var silent []string
	for _, n := range ov.outlook.Nodes {
		if !n.Read {
			silent = append(silent, n.Host)
		}
	}
	if len(silent) > 0 {
		unchecked = append(unchecked, "beacon nodes that have not answered ("+firstNames(silent)+")")
	}
	if pools := poolsWithOtherGasLimit(view, 0); len(pools) > 0 && ov.scheduledGasLimit() == 0 {
		unchecked = append(unchecked, "gasLimit, because no beacon node has a schedule for it ("+firstNames(pools)+")")
	}
	return "Not checked: " + strings.Join(unchecked, "; ") + "."
}

// firstNames sorts the names, removes duplicates and joins the first five.
func firstNames(names []string) string {
	const listed = 5
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > listed {
		return strings.Join(names[:listed], ", ") + " and more"
	}
	return strings.Join(names, ", ")
}

// gloasItems returns one item that lists everything that the fork would break.
func (ov *fullOverview) gloasItems(view *fsm.View) []item {
	if !ov.isGloasNear() {
		return nil
	}
	causes := ov.gloasCauses(view)
	if len(causes) == 0 {
		return nil
	}
	texts := []string{fmt.Sprintf("The fork applies from epoch %d, on %s.",
		ov.gloas.Epoch, ov.gloas.At.Format(forkTimeLayout))}
	var remedies []string
	for _, c := range causes {
		texts = append(texts, c.problem+": "+firstNames(c.names)+".")
		remedies = append(remedies, c.remedy)
	}
	texts = append(texts, ov.uncheckedForGloas(view))
	remedies = append(remedies, "The checklist is in docs/validators/forks.md.")
	return []item{{
		kind: attention.ForkUnprepared, object: ov.gloas.Name, title: "Validators are not ready for Gloas",
		text: strings.Join(texts, " "), action: strings.Join(remedies, " "),
	}}
}
