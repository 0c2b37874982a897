package pods

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/describe"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/pauses"
	"github.com/keysteward/keysteward/node/format"
)

// Command returns "get pods". In a terminal it lists pods with their health. In a pipe it
// prints the same as [AssignmentsCommand], because existing scripts parse that output.
func Command(a *kit.App) *cobra.Command {
	l := &podListing{app: a}
	return l.byHealth(l.command("List pods with their health, or with their keys if the output is piped", l.list))
}

func (l *podListing) byHealth(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&l.health, "health", "", "show only pods with this health: "+strings.Join(healthStates, ", "))
	kit.Complete(cmd, "health", healthStates...)
	kit.WithoutVariable(cmd, "health")
	return cmd
}

var healthStates = []string{"failing", "degraded", "paused", "unknown", "waiting", "working", "idle"}

// withWantedHealth removes the allocations of pods that --health does not select. It fails if the
// health cannot be read, because an empty list would say that no pod has that health.
func (l *podListing) withWantedHealth(
	ctx context.Context, c *client.Client, list []wire.Allocation,
) ([]wire.Allocation, error) {
	if l.health == "" {
		return list, nil
	}
	objects, err := c.Health(ctx, client.HealthFilter{Namespace: l.OnlyNamespace})
	if err != nil {
		return nil, fmt.Errorf("read the health of pods for --health: %w", err)
	}
	selected := map[[2]string]bool{}
	for _, o := range objects {
		selected[[2]string{o.Namespace, o.Name}] = string(o.Health.State) == l.health
	}
	isOther := func(a wire.Allocation) bool { return !selected[[2]string{a.Namespace, a.Pod}] }
	return slices.DeleteFunc(list, isOther), nil
}

// DescribeCommand returns "describe pod". Without a pod's name, or with --health, it behaves like
// [Command].
func DescribeCommand(a *kit.App) *cobra.Command {
	l := &podListing{app: a}
	return l.byHealth(l.command("Show a pod's health, latest epochs, keys and events", l.describe))
}

// wantsPodsTable reports whether the command line asks for a table of pods, not of assignments.
func (l *podListing) wantsPodsTable(cmd *cobra.Command) bool {
	return l.Form == kit.OutputTable && !strings.HasPrefix(cmd.CalledAs(), "assignment")
}

// podRow is a pod with its health. The state is empty if the server has not reported one.
type podRow struct {
	wire.ObjectHealth

	node string
}

func (p podRow) names() []string { return []string{p.Name, format.PodName(p.Namespace, p.Name)} }

// podRows returns a row for each pod that passes the filters. A pod that waits for its first keys
// has no allocation, so only its health shows that it exists.
func (l *podListing) podRows(allocations []wire.Allocation, objects []wire.ObjectHealth) []podRow {
	rows := map[[2]string]podRow{}
	for _, a := range allocations {
		name := [2]string{a.Namespace, a.Pod}
		keys := rows[name].Keys + len(a.Keys)
		rows[name] = podRow{wire.ObjectHealth{Namespace: a.Namespace, Name: a.Pod, Pool: a.Pool, Keys: keys}, a.Node}
	}
	for _, o := range objects {
		name := [2]string{o.Namespace, o.Name}
		row, assigned := rows[name]
		inPool := l.OnlyPool == "" || l.OnlyPool == kit.PoolName(o.Pool)
		selected := l.State == "" && inPool && l.HasPod(o.Namespace, o.Name)
		if o.Kind == wire.ObjectKindPod && (assigned || selected) {
			rows[name] = podRow{o, row.node}
		}
	}
	return slices.SortedFunc(maps.Values(rows), func(a, b podRow) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
}

func (l *podListing) list(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	if width, _ := kit.SizeOf(cmd.OutOrStdout()); width == 0 || !l.wantsPodsTable(cmd) {
		return l.assignments(ctx, cmd, c, args)
	}
	list, err := l.read(ctx, c)
	if err != nil {
		return err
	}
	awaitHealth := describe.FetchHealth(ctx, c, client.HealthFilter{Namespace: l.OnlyNamespace})
	objects, healthErr := awaitHealth()
	if healthErr != nil && l.health != "" {
		return fmt.Errorf("read the health of pods for --health: %w", healthErr)
	}
	rows, err := kit.Named(l.podRows(l.filtered(list.Assignments), objects), args, "pod", podRow.names)
	if err != nil {
		return err
	}
	if l.health != "" {
		rows = slices.DeleteFunc(rows, func(p podRow) bool { return string(p.Health.State) != l.health })
	}
	// Every caller may read all assignments. But the servers report health only for the pods that
	// the caller's credentials cover, so the other pods are left out.
	selected := len(rows)
	if healthErr == nil {
		rows = slices.DeleteFunc(rows, func(p podRow) bool { return p.Health.State == "" })
	}
	return l.Print(cmd.OutOrStdout(), nil, func(g *kit.Grid) {
		l.podsTable(g, rows)
		if len(args) > 0 && len(rows) < selected {
			g.Note("You are not allowed to see the health of some of these pods: see keysteward whoami.")
		}
		g.Note("%s; for more, see keysteward describe pod NAME", format.Plural(len(rows), "pod"))
		if healthErr != nil {
			g.Note("Health is not known: %s", describe.WhyUnknown(healthErr))
		}
		const staleAfter = 5 * time.Second
		if age := time.Duration(list.AgeMs) * time.Millisecond; age > staleAfter {
			g.Note("This may be outdated: the node last heard from a leader %s ago.", kit.Roughly(age))
		}
	})
}

func (l *podListing) podsTable(g *kit.Grid, rows []podRow) {
	ago := func(t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return kit.Roughly(l.app.Now().Sub(t)) + " ago"
	}
	titles := []any{"NAMESPACE", "POD", "HEALTH", "SINCE", "KEYS", "LAST SIGNED", "POOL"}
	if l.Wide {
		titles = append(titles, "NODE", "REASON")
	}
	g.Header(titles...)
	g.OmitIfAll("POOL", client.DefaultPool)
	g.OmitIfAll("SINCE", "")
	for _, p := range rows {
		cells := []any{
			p.Namespace, p.Name, p.Health.State.Label(), ago(p.Health.Since), p.Keys, ago(p.LastSigned),
			kit.PoolName(p.Pool), p.node, p.Health.Reason,
		}
		g.Row(cells[:len(titles)]...)
	}
}

func (l *podListing) describe(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	hasName := len(args) > 0 || l.OnlyPod != ""
	if !hasName || l.health != "" || !l.wantsPodsTable(cmd) {
		return l.list(ctx, cmd, c, args)
	}
	list, err := l.read(ctx, c)
	if err != nil {
		return err
	}
	if len(args) == 0 {
		args = []string{l.OnlyPod}
	}
	allocations := l.filtered(list.Assignments)
	pods, err := kit.Named(l.podRows(allocations, nil), args, "pod", podRow.names)
	if err != nil {
		awaitHealth := describe.FetchHealth(ctx, c, client.HealthFilter{Namespace: l.OnlyNamespace})
		objects, _ := awaitHealth()
		known := l.podRows(nil, slices.Concat(podsWithLostKeys(ctx, c), objects))
		pods, err = kit.Named(known, args, "pod", podRow.names)
	}
	if err != nil {
		return err
	}
	descriptions := kit.Each(pods, func(p podRow) func(*kit.Grid) {
		own := list
		own.Assignments = slices.DeleteFunc(slices.Clone(allocations), func(a wire.Allocation) bool {
			return a.Namespace != p.Namespace || a.Pod != p.Name
		})
		return describePod(ctx, c, l.app.CanvasOf(cmd.OutOrStdout()), p, own)
	})
	return l.Print(cmd.OutOrStdout(), nil, func(g *kit.Grid) {
		for i, describe := range descriptions {
			if i > 0 {
				g.Note("")
			}
			describe(g)
		}
	})
}

// podsWithLostKeys returns an object for each pod that has lost keys. A pod that has lost all of
// them has neither an allocation nor a health.
func podsWithLostKeys(ctx context.Context, c *client.Client) (pods []wire.ObjectHealth) {
	all, _ := describe.FetchOptional(ctx, c.LostKeys)()
	for _, l := range all {
		pods = append(pods, wire.ObjectHealth{
			Kind: wire.ObjectKindPod, Namespace: l.Namespace, Name: l.Pod, Pool: l.Pool,
		})
	}
	return pods
}

// describePod starts the requests for a pod's description, and returns the function that prints it.
func describePod(
	ctx context.Context, c *client.Client, canvas kit.Canvas, p podRow, own wire.Assignments,
) func(*kit.Grid) {
	name := format.PodName(p.Namespace, p.Name)
	health := describe.FetchHealthSummary(ctx, c, client.HealthFilter{Namespace: p.Namespace, Pod: p.Name})
	events := describe.FetchEvents(ctx, c, client.EventFilter{Namespace: p.Namespace, Pod: p.Name})
	pauses := describe.FetchOptional(ctx, c.Pauses)
	lostKeys := describe.FetchOptional(ctx, c.LostKeys)
	return func(g *kit.Grid) {
		objects, err := health.Health()
		isPod := func(o wire.ObjectHealth) bool { return o.Kind == wire.ObjectKindPod }
		hasNoHealth := err == nil && !slices.ContainsFunc(objects, isPod)
		all, lostErr := lostKeys()
		lost := lostKeysOf(all, p.Namespace, p.Name)
		isHidden := hasNoHealth && len(lost) == 0
		switch {
		case isHidden:
			g.Note("You are not allowed to see the health and events of %s: see keysteward whoami.", name)
		case hasNoHealth:
			g.Row("pod", name)
		default:
			g.Row("pod", name)
			health.Print(g, canvas, wire.ObjectKindPod)
		}
		lostKeysRows(g, lost, lostErr)
		pauseRows(g, pauses, own.Assignments)
		g.Note("")
		if len(own.Assignments) > 0 {
			assignmentsTable(g, own, false)
			podNotes(g, own.Assignments)
		} else {
			g.Note("%s has no keys", name)
		}
		if !isHidden {
			g.Note("")
			describe.PrintLatestEvents(g, events)
		}
	}
}

func lostKeysRows(g *kit.Grid, lost []wire.LostKeys, err error) {
	if err != nil {
		g.Note("Lost keys are unknown: %s", describe.WhyUnknown(err))
	}
	for _, l := range lost {
		g.Row("lost keys", LostKeysText(l))
	}
}

// pauseRows adds the pauses that cover one of the allocations.
func pauseRows(g *kit.Grid, answer func() (wire.Pauses, error), allocations []wire.Allocation) {
	all, err := answer()
	if err != nil {
		g.Note("Pauses are unknown: %s", describe.WhyUnknown(err))
	}
	for _, pause := range all.Pauses {
		if slices.ContainsFunc(allocations, func(a wire.Allocation) bool { return pauseCovers(pause, a) }) {
			g.Row("paused", pauses.Text(pause))
		}
	}
}

// pauseCovers reports whether a pause names a pod, its pool or one of its keys. It is false for a
// pod with keystores, which signs without the cluster and so cannot be paused.
func pauseCovers(p wire.Pause, a wire.Allocation) bool {
	if !a.RemoteSigner && !a.Shared {
		return false
	}
	switch p.Scope {
	case "pool":
		return p.Name == kit.PoolName(a.Pool)
	case "pod":
		return p.Name == format.PodName(a.Namespace, a.Pod) && (p.Pool == "" || p.Pool == kit.PoolName(a.Pool))
	case "key":
		return slices.Contains(a.Keys, p.Name)
	}
	return true
}
