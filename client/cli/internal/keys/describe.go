package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

const (
	// optionalTimeout limits each optional request. A command prints its result even if such a
	// request fails.
	optionalTimeout = 5 * time.Second
	// describedRows and describedEvents limit the rows of the epoch grid and the events that
	// "describe" shows.
	describedRows   = 12
	describedEvents = 10
)

// fetchOptional starts a request whose failure does not fail the command. The returned function
// waits for the answer, and can be called repeatedly.
func fetchOptional[T any](ctx context.Context, ask func(context.Context) (T, error)) func() (T, error) {
	var answer T
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
		defer cancel()
		answer, err = ask(ctx)
	}()
	return func() (T, error) {
		<-done
		return answer, err
	}
}

// whyUnknown explains an error of [fetchOptional].
func whyUnknown(err error) string {
	switch {
	case kit.IsUnknownRoute(err):
		return "this needs servers of version 0.10.0 or later"
	case errors.Is(err, context.DeadlineExceeded):
		return "no server answered in time"
	}
	return err.Error()
}

func fetchHealth(ctx context.Context, c *client.Client, f client.HealthFilter) func() ([]wire.ObjectHealth, error) {
	return fetchOptional(ctx, func(ctx context.Context) ([]wire.ObjectHealth, error) { return c.Health(ctx, f) })
}

func fetchEvents(ctx context.Context, c *client.Client, f client.EventFilter) func() ([]wire.Event, error) {
	f.Limit = describedEvents
	return fetchOptional(ctx, func(ctx context.Context) ([]wire.Event, error) { return c.RecentEvents(ctx, f) })
}

// describeCommand is a command that shows one pool or key.
type describeCommand struct {
	kit.Listing

	app *kit.App
}

// showsHealth reports whether a pool or key is shown with its health. In a terminal it always
// is. In a pipe only "describe" shows the health, because scripts read the output of "get" and
// "show".
func showsHealth(cmd *cobra.Command) bool {
	width, _ := kit.SizeOf(cmd.OutOrStdout())
	return width > 0 || cmd.CalledAs() == "describe" || cmd.Parent().Name() == "describe"
}

// healthSummary holds the pending answers about a pool, pod or key: its health, and the epoch grid,
// which shows its duties in the latest epochs.
type healthSummary struct {
	health func() ([]wire.ObjectHealth, error)
	grid   func() (wire.EpochGrid, error)
}

func fetchHealthSummary(ctx context.Context, c *client.Client, f client.HealthFilter) healthSummary {
	grid := func(ctx context.Context) (wire.EpochGrid, error) { return c.EpochGrid(ctx, f, describedRows) }
	return healthSummary{health: fetchHealth(ctx, c, f), grid: fetchOptional(ctx, grid)}
}

// print prints the health and the epoch grid.
func (s healthSummary) print(g *kit.Grid, canvas kit.Canvas, kind wire.ObjectKind) {
	objects, healthErr := s.health()
	i := slices.IndexFunc(objects, func(o wire.ObjectHealth) bool { return o.Kind == kind })
	switch {
	case healthErr != nil:
		g.Row("health", wire.HealthStateUnknown.Label()+": "+whyUnknown(healthErr))
	case i < 0:
		g.Row("health", wire.HealthStateUnknown.Label())
	default:
		healthRows(g, objects[i])
	}
	g.Lines()
	grid, err := s.grid()
	if err != nil && healthErr == nil {
		g.Note("The duties of the latest epochs are unknown: %s", whyUnknown(err))
	}
	if lines := canvas.Epochs(grid); len(lines) > 0 {
		g.Note("")
		g.Lines(lines...)
	}
	if more := grid.TotalRows - len(grid.Rows); more > 0 {
		g.Note("The worst %d of %d rows are shown: see keysteward get pods.", len(grid.Rows), grid.TotalRows)
	}
}

func healthRows(g *kit.Grid, o wire.ObjectHealth) {
	state := o.Health.State.Label()
	if !o.Health.Since.IsZero() {
		state += " since " + kit.TimeText(o.Health.Since)
	}
	g.Row("health", state)
	g.Row("reason", o.Health.Reason)
	for _, key := range o.Health.MissingKeys {
		g.Row("misses duties", key)
	}
	if !o.LastSigned.IsZero() {
		g.Row("last signed", kit.TimeText(o.LastSigned))
	}
	for _, item := range o.Health.Items {
		g.Row(item.Severity, fmt.Sprintf("%s. %s %s", strings.TrimSuffix(item.Title, "."), item.Text, item.Action))
		if item.Command != "" {
			g.Row("command", item.Command)
		}
	}
}

// printLatestEvents prints the answer of [fetchEvents].
func printLatestEvents(g *kit.Grid, answer func() ([]wire.Event, error)) {
	events, err := answer()
	switch {
	case err != nil:
		g.Note("Events are unknown: %s", whyUnknown(err))
	case len(events) == 0:
		g.Note("No recent events.")
	default:
		g.Note("Latest events:")
		g.Header("TIME", "EVENT", "BY", "DETAIL")
		for _, e := range events {
			g.Row(e.At.UTC().Format(eventTime), cmp.Or(e.Summary, e.Title), e.Author(), e.Note)
		}
	}
}
