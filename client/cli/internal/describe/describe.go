package describe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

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

// EventTime is the layout of the times in tables of events.
const EventTime = "2006-01-02 15:04:05Z"

// FetchOptional starts a request whose failure does not fail the command. The returned function
// waits for the answer, and can be called repeatedly.
func FetchOptional[T any](ctx context.Context, ask func(context.Context) (T, error)) func() (T, error) {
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

// WhyUnknown explains an error of [FetchOptional].
func WhyUnknown(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "no server answered in time"
	}
	return err.Error()
}

// FetchHealth starts an optional request for the health of objects.
func FetchHealth(ctx context.Context, c *client.Client, f client.HealthFilter) func() ([]wire.ObjectHealth, error) {
	return FetchOptional(ctx, func(ctx context.Context) ([]wire.ObjectHealth, error) { return c.Health(ctx, f) })
}

// FetchEvents starts an optional request for the latest events.
func FetchEvents(ctx context.Context, c *client.Client, f client.EventFilter) func() ([]wire.Event, error) {
	f.Limit = describedEvents
	return FetchOptional(ctx, func(ctx context.Context) ([]wire.Event, error) { return c.RecentEvents(ctx, f) })
}

// HealthSummary holds the pending answers about a pool, pod or key: its health, and the epoch grid,
// which shows its duties in the latest epochs.
type HealthSummary struct {
	Health func() ([]wire.ObjectHealth, error)
	grid   func() (wire.EpochGrid, error)
}

// FetchHealthSummary starts both requests of a summary.
func FetchHealthSummary(ctx context.Context, c *client.Client, f client.HealthFilter) HealthSummary {
	grid := func(ctx context.Context) (wire.EpochGrid, error) { return c.EpochGrid(ctx, f, describedRows) }
	return HealthSummary{Health: FetchHealth(ctx, c, f), grid: FetchOptional(ctx, grid)}
}

// Print prints the health and the epoch grid.
func (s HealthSummary) Print(g *kit.Grid, canvas kit.Canvas, kind wire.ObjectKind) {
	objects, healthErr := s.Health()
	i := slices.IndexFunc(objects, func(o wire.ObjectHealth) bool { return o.Kind == kind })
	switch {
	case healthErr != nil:
		g.Row("health", wire.HealthStateUnknown.Label()+": "+WhyUnknown(healthErr))
	case i < 0:
		g.Row("health", wire.HealthStateUnknown.Label())
	default:
		healthRows(g, objects[i])
	}
	g.Lines()
	grid, err := s.grid()
	if err != nil && healthErr == nil {
		g.Note("The duties of the latest epochs are unknown: %s", WhyUnknown(err))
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

// PrintLatestEvents prints the answer of [FetchEvents].
func PrintLatestEvents(g *kit.Grid, answer func() ([]wire.Event, error)) {
	events, err := answer()
	switch {
	case err != nil:
		g.Note("Events are unknown: %s", WhyUnknown(err))
	case len(events) == 0:
		g.Note("No recent events.")
	default:
		g.Note("Latest events:")
		g.Header("TIME", "EVENT", "BY", "DETAIL")
		for _, e := range events {
			g.Row(e.At.UTC().Format(EventTime), cmp.Or(e.Summary, e.Title), e.Author(), e.Note)
		}
	}
}
