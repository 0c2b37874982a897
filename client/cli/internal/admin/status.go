package admin

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/shell"
)

// recentEvents is the number of events that status --watch shows.
const recentEvents = 5

type statusFlags struct {
	kit.Listing

	mu sync.Mutex
	// events contains the most recent events, newest first.
	events []wire.Event
}

func StatusCommand(a *kit.App) *cobra.Command {
	f := &statusFlags{}
	f.OnEvent = f.remember
	run := func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
		return f.run(ctx, cmd, a, c)
	}
	const short = "Show what needs attention, and what the cluster is doing"
	cmd := f.Watchable(a, f.Command(a, "status", short, kit.NoArguments, run), run)
	cmd.Long = `Show what needs attention and what to do about it. A summary follows: the duties of the
latest epochs, members, keys, deposits, money, signatures and logical clouds. Unused
features are omitted. The command also works without a leader.

Exit codes: 0 healthy, or a notice, as during a restart; 1 the first line is a warning or
worse, or the request was rejected; 2 invalid flag; 4 no server could answer. With --watch,
the last state counts. With --quiet, no text is printed if the exit code is 0; JSON and YAML are.`
	cmd.Example = "  keysteward status --watch\n  keysteward status --context prod --output json"
	return cmd
}

func (f *statusFlags) remember(event wire.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.events = slices.Concat([]wire.Event{event}, f.events[:min(len(f.events), recentEvents-1)])
}

func (f *statusFlags) run(ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client) error {
	w := cmd.OutOrStdout()
	o, err := overviewOf(ctx, cmd, c)
	if err != nil {
		return err
	}
	kit.WatchFor(w, o.Cluster.Leader, o.Keys, o.Deposits.Counts, o.Clouds, o.Money.BalanceWei, o.Duties.Missed,
		o.Deposits.Queue.Keys, o.Chain.Fork.Name, o.Chain.ScheduledForks, o.Notes, o.Outage, o.Unused,
		o.Verdict(),
		kit.Each(o.FailingPods, func(p wire.ObjectHealth) string { return p.Namespace + "/" + p.Name }),
		kit.Each(o.Grid.Rows, func(r wire.EpochRow) string { return r.Object.Name + string(r.Object.Health.State) }),
		kit.Each(o.Cluster.Members, func(m wire.MemberFigures) string { return m.ID + string(m.State) }),
		kit.Each(o.Attention.Items, func(i wire.AttentionItem) string { return i.Code + i.Object }))
	isBad := o.Verdict().Level >= wire.VerdictWarning
	switch {
	case f.Form != kit.OutputTable:
		err = f.Print(w, o, nil)
	case !f.Quiet || isBad:
		_, err = io.WriteString(w, f.view(cmd, a, o).draw())
	}
	if err == nil && isBad {
		return kit.ErrAttention
	}
	return err
}

// overviewOf fetches the overview. It warns if the configured servers belong to different clusters,
// because the overview covers only one of those clusters.
func overviewOf(ctx context.Context, cmd *cobra.Command, c *client.Client) (wire.Overview, error) {
	compared := make(chan error, 1)
	go func() { compared <- c.CompareServers(ctx) }()
	o, err := c.Overview(ctx)
	if differ := <-compared; differ != nil {
		kit.Warn(cmd, differ.Error()+": correct the list of servers")
	}
	return o, err
}

func (f *statusFlags) view(cmd *cobra.Command, a *kit.App, o wire.Overview) *statusView {
	w := cmd.OutOrStdout()
	f.mu.Lock()
	defer f.mu.Unlock()
	v := &statusView{
		Overview: o, events: f.events, localDir: f.Saved.LocalDir, program: a.Command(),
		Canvas: a.CanvasOf(w), wide: f.Wide, watching: f.Watching,
	}
	switch {
	case f.Saved.Name != "":
		v.source = "context " + f.Saved.Name
	case len(f.Servers) == 1 && !f.Watching:
		// With --watch the server is not named, because the watch may fail over to another member.
		v.source = f.Servers[0]
	default:
		v.source = "answered by " + v.memberName(o.Node)
	}
	if kit.OnCommandLine(cmd, "server") {
		v.flags = " --server " + shell.Word(strings.Join(f.Servers, ","))
	}
	for _, flag := range []string{kit.FlagContext, "token-file", "ca-file", "client-cert", "client-key"} {
		if kit.OnCommandLine(cmd, flag) {
			v.flags += " --" + flag + " " + shell.Word(kit.FlagText(cmd, flag))
		}
	}
	return v
}
