package admin

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

const (
	labelWidth      = 10
	shownNamespaces = 4
	shownPools      = 8
)

func (v *statusView) summaryLine(label string, parts ...string) {
	v.paragraph(kit.Padded(label, labelWidth), styleNone, joinNonEmpty("; ", parts...))
}

func (v *statusView) memberName(id string) string {
	for _, m := range v.Cluster.Members {
		if m.ID == id {
			return cmp.Or(m.Name, id)
		}
	}
	return id
}

func (v *statusView) members() {
	c := v.Cluster
	switch {
	case c.Removed:
		v.summaryLine("Members", "unknown: this node was removed from the cluster")
	case c.Leader == "":
		v.summaryLine("Members", "no leader: changes are not possible")
	case c.FailureTolerance == 0:
		v.summaryLine("Members", "the cluster stops if it loses a voter")
	default:
		v.summaryLine("Members", "the cluster can lose "+format.Plural(c.FailureTolerance, "voter"))
	}
	if c.HeldFeatureLevel > 0 {
		v.summaryLine(
			"",
			fmt.Sprintf("--max-feature-level keeps the cluster at feature level %d, so the upgrade can be rolled back",
				c.HeldFeatureLevel),
		)
	}
	width := 0
	for _, m := range c.Members {
		width = max(width, len(v.memberName(m.ID))+kit.ColumnGap)
	}
	for _, m := range c.Members {
		style := styleNone
		text := strings.ReplaceAll(string(m.State), "-", " ")
		if outOfSync(m) {
			style = styleWarning
		}
		v.paragraph(kit.Padded("", labelWidth), style, kit.Padded(v.memberName(m.ID), width)+text+v.memberDetail(m))
	}
}

func outOfSync(m wire.MemberFigures) bool {
	return m.State != wire.MemberStateLeader && m.State != wire.MemberStateInSync
}

func (v *statusView) memberDetail(m wire.MemberFigures) string {
	switch leaders := v.Cluster.Leaders; {
	case m.State == wire.MemberStateLeader && len(leaders) > 0 && leaders[0].Node == m.ID:
		return fmt.Sprintf(" for %s, term %d", roughly(v.At.Sub(leaders[0].Since)), v.Cluster.Term)
	case m.State == wire.MemberStateUnreachable && !m.Heard.IsZero():
		return " for " + roughly(v.At.Sub(m.Heard))
	case m.Lag >= 0 && m.State != wire.MemberStateLeader:
		return fmt.Sprintf(", lag %d", m.Lag)
	}
	return ""
}

// stateCountsText returns a text such as "3 free, 1 quarantined".
func stateCountsText(byState map[string]int64, states []string) string {
	var parts []string
	for _, state := range states {
		if n := byState[state]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, cmp.Or(kit.StateWords[state], state)))
		}
	}
	return strings.Join(parts, ", ")
}

func (v *statusView) izar() {
	if len(v.PostQuantum) > 0 {
		all := kit.SumOfPQCounts(v.PostQuantum)
		v.summaryLine("Izar", kit.ReadyText(all), stateCountsText(all.States, kit.PQStates))
	}
}

func (v *statusView) keys() {
	k := v.Keys
	inUse := []string{string(wire.KeyStateHeld), string(wire.KeyStateShared)}
	others := slices.DeleteFunc(slices.Clone(kit.KeyStates), func(s string) bool { return slices.Contains(inUse, s) })
	assigned := "none assigned"
	if states := stateCountsText(k.Counts, inUse); states != "" {
		pods := format.Plural(k.Pods, "pod")
		if k.BrokenPods > 0 {
			pods = fmt.Sprintf("%d of %s", k.Pods-k.BrokenPods, pods)
		}
		assigned = strings.Replace(states, ", ", " and ", 1) + " by " + pods
	}
	waiting := ""
	if k.WaitingPods > 0 {
		waiting = format.Plural(k.WaitingPods, "pod") + " waiting"
	}
	v.summaryLine("Keys", assigned, stateCountsText(k.Counts, others), waiting)
	namespaces := kit.Each(k.Namespaces, func(n wire.NamespaceFigures) string {
		return fmt.Sprintf("%d in %s", n.Keys, n.Name)
	})
	if len(namespaces) > shownNamespaces && !v.wide {
		namespaces = append(namespaces[:shownNamespaces], "…")
	}
	if len(namespaces) > 1 {
		v.summaryLine("", strings.Join(namespaces, ", "))
	}
	v.pools()
}

func (v *statusView) pools() {
	label := "Pools"
	for i, p := range v.Keys.Pools {
		if i == shownPools && !v.wide {
			v.summaryLine("", fmt.Sprintf("and %s (--output wide)", format.Plural(len(v.Keys.Pools)-i, "more pool")))
			break
		}
		parts := []string{p.Name + ": " + cmp.Or(stateCountsText(p.Keys, kit.KeyStates), "no keys")}
		if copies := p.Spec.Shared.Copies; copies > 0 {
			parts = append(parts, format.Count(copies, "copy", "copies")+" on "+podsOfPool(p.Pods))
		}
		if p.UnservedKeys > 0 {
			parts = append(parts, format.Plural(p.UnservedKeys, "key")+" not loaded in any working pod")
		} else if p.KeysLackingCopies > 0 {
			parts = append(parts, format.Plural(p.KeysLackingCopies, "key")+" with too few copies")
		}
		if p.KeysInOneGroup > 0 {
			parts = append(parts, format.Plural(p.KeysInOneGroup, "key")+" loaded in only one group of pods")
		}
		v.summaryLine(label, parts...)
		label = ""
	}
}

// podsOfPool summarizes the pods of a shared pool (a pool whose keys are each loaded in several
// pods), as in "3 pods, 1 failed". The first number counts the pods that serve keys, which are
// those in the states ready and leaving.
func podsOfPool(pods []wire.PoolPod) string {
	states := map[string]int{}
	for _, p := range pods {
		states[p.State]++
	}
	parts := []string{format.Plural(states["ready"]+states["leaving"], "pod")}
	for _, state := range []string{"failed", "silent"} {
		if states[state] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", states[state], state))
		}
	}
	return strings.Join(parts, ", ")
}

func (v *statusView) deposits() {
	d := v.Deposits
	if d.Pending == 0 {
		v.summaryLine("Deposits", "none pending")
		return
	}
	v.summaryLine("Deposits", fmt.Sprintf("%d pending: %s", d.Pending, stateCountsText(d.Counts, kit.DepositStates)))
	explained := slices.ContainsFunc(v.Attention.Items, func(i wire.AttentionItem) bool {
		return i.Area == wire.AreaDeposits
	})
	if d.Waiting.Code != "" && !explained {
		v.summaryLine("", "waiting: "+cmp.Or(d.Waiting.Detail, d.Waiting.Code))
	}
}

func (v *statusView) funding() {
	if v.Money.Account == "" {
		return
	}
	whole, fraction, _ := strings.Cut(kit.InETH(v.Money.LeftWei), ".")
	enough := "not enough for another key"
	if v.Money.KeysLeft > 0 {
		enough = "enough for " + format.Plural(int(v.Money.KeysLeft), "more key")
	}
	v.summaryLine("Money", fmt.Sprintf("%s.%.2s ETH left, %s", whole, fraction+"00", enough))
}

func (v *statusView) duties() {
	v.chainDuties()
	if d := v.Duties; len(d.Hours) > 0 {
		silent := ""
		if d.SilentKeys > 0 {
			silent = format.Plural(d.SilentKeys, "key") + " without an attestation in two epochs"
		}
		period := "within 24 hours"
		if !d.Since.IsZero() {
			period = "since " + d.Since.Local().Format(dayAndTime)
		}
		v.summaryLine("Signer", fmt.Sprintf("%s for duties signed, %d not signed %s",
			format.Plural(d.Signed, "request"), d.Missed, period), silent)
	}
	v.confirmations()
	label := "Refused"
	for i, r := range v.SigningRefusals {
		if i == itemsPerCode && !v.wide {
			v.summaryLine("", fmt.Sprintf("and %d more (--output wide)", len(v.SigningRefusals)-i))
			break
		}
		who := cmp.Or(joinNonEmpty("/", r.Namespace, r.Pod), r.PodUID, "unknown callers")
		v.summaryLine(label, fmt.Sprintf("%s of %s, last at %s: %s",
			format.Plural(int(r.Count), "request"), who, r.Last.Local().Format(time.TimeOnly), r.Reason))
		label = ""
	}
}

func (v *statusView) clouds() {
	c := v.Clouds
	ready := ""
	if c.Kubeconfigs > 0 {
		ready = fmt.Sprintf("%d of %s ready", c.Ready, format.Plural(c.Kubeconfigs, "kubeconfig"))
	}
	v.summaryLine("Clouds", stateCountsText(c.Counts, slices.Sorted(maps.Keys(c.Counts))), ready)
}

func (v *statusView) activity() {
	label := "Activity"
	for _, e := range v.events {
		refused := ""
		if e.Refused != "" {
			refused = "(refused: " + e.Refused + ")"
		}
		v.summaryLine(label, joinNonEmpty(" ", e.At.Local().Format(time.TimeOnly), e.Summary, refused))
		label = ""
	}
}
