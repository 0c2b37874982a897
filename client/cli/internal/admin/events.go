package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// maxEvents is the maximum number of events that a server returns.
const maxEvents = 1000

type eventFlags struct {
	kit.Listing

	last int
	// continued is true after the first run of --watch. Later runs print only the events after
	// lastPrinted.
	continued   bool
	lastPrinted wire.Event
}

// EventsCommand returns the command behind "get events".
func EventsCommand(a *kit.App) *cobra.Command {
	l := &eventFlags{}
	l.Appends = true
	cmd := l.ByPod(l.List(a, "events", "List recent events, oldest first", kit.NoArguments, l.run))
	cmd.Long = "List the newest events, as shown under Activity on the web page. With --namespace or --pod,\n" +
		"list only the events of pods. --output wide shows full details, including the UIDs of pods."
	cmd.Flags().IntVar(&l.last, "last", 100, "number of the newest events to show, at most 1000")
	kit.WithoutVariable(cmd, "last")
	return cmd
}

func (l *eventFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	if l.last < 1 || l.last > maxEvents {
		return kit.Usagef("--last %d: choose a number from 1 to %d", l.last, maxEvents)
	}
	if l.OnlyPod != "" && l.OnlyNamespace == "" {
		return kit.Usagef("--pod %q lacks its namespace: write NAMESPACE/NAME, or add --namespace", l.OnlyPod)
	}
	list, err := l.unseen(ctx, c, l.last)
	if err == nil && l.continued && len(list) == l.last {
		list, err = l.unseen(ctx, c, maxEvents)
	}
	switch {
	case err != nil:
		return err
	case l.continued && len(list) == 0:
		return nil
	case l.continued && len(list) == maxEvents:
		kit.Warn(cmd, fmt.Sprintf("events before %d may be missing, because too many arrived at once", list[0].Seq))
	}
	err = l.Print(cmd.OutOrStdout(), wire.EventList{Events: kit.OrEmpty(list)}, func(g *kit.Grid) { l.table(g, list) })
	l.continued = l.Watching
	if n := len(list); n > 0 {
		l.lastPrinted = list[n-1]
		l.NoHeaders = true
	}
	return err
}

// unseen fetches up to limit of the newest events, and drops the events that were already printed.
func (l *eventFlags) unseen(ctx context.Context, c *client.Client, limit int) ([]wire.Event, error) {
	list, err := c.RecentEvents(ctx, client.EventFilter{Namespace: l.OnlyNamespace, Pod: l.OnlyPod, Limit: limit})
	return slices.DeleteFunc(list, func(e wire.Event) bool {
		return l.lastPrinted.ID != "" && !isLaterEvent(e, l.lastPrinted)
	}), err
}

// isLaterEvent reports whether e is later than other. Sequence numbers are reused after a restore,
// which also changes the prefix of event IDs. Events with different prefixes are therefore compared
// by time.
func isLaterEvent(e, other wire.Event) bool {
	history, _, _ := strings.Cut(other.ID, "-")
	if strings.HasPrefix(e.ID, history+"-") {
		return e.Seq > other.Seq
	}
	return e.At.After(other.At)
}

func (l *eventFlags) table(g *kit.Grid, list []wire.Event) {
	g.Header("SEQ", "TIME", "BY", "EVENT")
	for _, e := range list {
		if l.Wide {
			e.Note = e.Detail
		}
		text := e.Summary
		if e.Note != "" {
			text += " (" + e.Note + ")"
		}
		g.Row(e.Seq, e.At.UTC().Format("2006-01-02 15:04:05Z"), e.Author(), text)
	}
	if len(list) == 0 {
		g.Note("no events")
	}
}
