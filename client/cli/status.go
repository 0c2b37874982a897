package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

// errAttention sets the exit code. It is not printed, because the output has the reasons.
var errAttention = errors.New("the cluster needs attention")

// recentEvents is the number of events that status --watch shows.
const recentEvents = 5

type statusFlags struct {
	listing

	mu     sync.Mutex
	events []wire.Event // newest first
}

func (a *app) statusCommand() *cobra.Command {
	f := &statusFlags{}
	f.onEvent = f.remember
	run := func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
		return f.run(ctx, cmd, a, c)
	}
	cmd := f.watchable(a, f.command(a, "status", "Show what needs attention, and what the cluster is doing", noArguments, run), run)
	cmd.Long = `Show what needs attention and what to do about it, then members, keys, deposits,
money, signatures and logical clouds. It also works without a leader.

Exit codes: 0 healthy; 1 something needs attention, or the request was rejected;
2 invalid flag; 4 no server could answer. With --watch, the last state counts.
With --quiet, a healthy cluster prints nothing.`
	cmd.Example = "  keysteward status --watch\n  keysteward status --context prod --output json"
	return cmd
}

func (f *statusFlags) remember(event wire.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.events = slices.Concat([]wire.Event{event}, f.events[:min(len(f.events), recentEvents-1)])
}

func (f *statusFlags) run(ctx context.Context, cmd *cobra.Command, a *app, c *client.Client) error {
	w := cmd.OutOrStdout()
	o, err := c.Overview(ctx)
	if client.IsType(err, client.TypeNotFound) {
		return fmt.Errorf("%w: the server is older than this program: upgrade it, or use keysteward cluster status", err)
	}
	if err != nil {
		return err
	}
	watchFor(w, o.Cluster.Leader, o.Keys, o.Deposits.Counts, o.Clouds, o.Money.BalanceWei, o.Duties.Missed,
		each(o.Cluster.Members, func(m wire.MemberFigures) string { return m.ID + string(m.State) }),
		each(o.Attention.Items, func(i wire.AttentionItem) string { return i.Code + i.Object }))
	switch {
	case f.form != outputTable:
		err = f.print(w, o, nil)
	case !f.quiet || o.Attention.Total > 0:
		_, err = io.WriteString(w, f.view(cmd, a, o).draw())
	}
	if err == nil && o.Attention.Total > 0 {
		return errAttention
	}
	return err
}

func (f *statusFlags) view(cmd *cobra.Command, a *app, o wire.Overview) *statusView {
	w := cmd.OutOrStdout()
	f.mu.Lock()
	defer f.mu.Unlock()
	width, _ := sizeOf(w)
	noColor, _ := a.lookupEnv("NO_COLOR")
	v := &statusView{
		Overview: o, events: f.events, source: f.servers[0], localDir: f.saved.LocalDir, program: a.command(),
		width: cmp.Or(width, usualWidth), color: noColor == "" && a.controls(w), all: f.wide, watching: f.watching,
	}
	if f.saved.Name != "" {
		v.source = "context " + f.saved.Name
	}
	if onCommandLine(cmd, "server") {
		v.flags = " --server " + shellWord(strings.Join(f.servers, ","))
	}
	for _, flag := range []string{flagContext, "token-file", "ca-file", "client-cert", "client-key"} {
		if onCommandLine(cmd, flag) {
			v.flags += " --" + flag + " " + shellWord(flagText(cmd, flag))
		}
	}
	return v
}
