package kit

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

const (
	// watchThrottle is the minimum time between two updates.
	watchThrottle = 200 * time.Millisecond
	// watchPoll is how often the output is updated if no event arrives. Some changes, such as a
	// member becoming unreachable, cause no event.
	watchPoll = 2 * time.Second
	// These factors make slow lists update less often. The minimum time between updates is at least
	// throttleFactor times the duration of the last read. The polling interval is at least
	// pollFactor times that duration.
	throttleFactor = 2
	pollFactor     = 20
)

// frame is the output of one run of a watched command.
type frame struct {
	bytes.Buffer

	target io.Writer
	// state has the values that are compared to detect a change. It leaves out ages, which differ
	// in every run.
	state []byte
}

func (f *frame) Size() (int, int) { return SizeOf(f.target) }

// WatchFor registers the values on which the output written to w depends. With --watch, the output
// is printed again when one of these values changes.
func WatchFor(w io.Writer, values ...any) {
	if f, ok := w.(*frame); ok {
		f.state = fmt.Appendln(f.state, values...)
	}
}

// watchRows makes --watch print a table again when one of its cells changes. It ignores the columns
// AGE and LAG, which change constantly.
func watchRows(w io.Writer, table func(*Grid)) {
	if _, ok := w.(*frame); !ok || table == nil {
		return
	}
	g := NewGrid(io.Discard)
	g.visit = func(titles, row []string) {
		for i, cell := range row {
			if i >= len(titles) || !slices.Contains([]string{"AGE", "LAG"}, titles[i]) {
				WatchFor(w, cell)
			}
		}
	}
	table(g)
}

// watcher repeats a command after each change.
type watcher struct {
	*Listing

	out io.Writer
	// screen is nil if each output is printed below the previous one.
	screen *screen
	now    func() time.Time
	last   *frame
	// stale is set if a request has failed since the last output.
	stale atomic.Bool
}

// Watchable adds --watch to a command that calls run.
func (l *Listing) Watchable(a *App, cmd *cobra.Command, run clientFunc) *cobra.Command {
	cmd.Flags().BoolVarP(&l.Watching, "watch", "w", false,
		"follow changes until Ctrl-C, or until --timeout if it is given")
	WithoutVariable(cmd, "watch")
	cmd.RunE = l.Checked(func(cmd *cobra.Command, args []string) error {
		if !l.Watching {
			return l.With(a, run)(cmd, args)
		}
		if !OnCommandLine(cmd, "timeout") {
			l.Timeout = 0
		}
		w := l.newWatcher(a, cmd)
		defer cmd.SetOut(w.out)
		return l.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			return w.watch(ctx, c, func(f *frame) error {
				cmd.SetOut(f)
				return run(ctx, cmd, c, args)
			})
		})(cmd, args)
	})
	return cmd
}

func (l *Listing) newWatcher(a *App, cmd *cobra.Command) *watcher {
	w := &watcher{Listing: l, out: cmd.OutOrStdout(), now: a.Now}
	if l.Form == OutputTable && !l.Appends && a.Controls(w.out) {
		w.screen = &screen{w: w.out}
	}
	l.onRetry = func(line string, repeated bool) {
		w.stale.Store(true)
		if w.screen != nil {
			w.screen.warn(line)
		} else if !l.Quiet && !repeated {
			fmt.Fprintln(cmd.ErrOrStderr(), line)
		}
	}
	return w
}

// watch calls run after each change, until the context ends or run fails without output. If run
// fails but has output, as it does for a cluster without a leader, watch continues. When the
// context ends, watch returns the error of the last run, if any.
func (w *watcher) watch(ctx context.Context, c *client.Client, run func(*frame) error) (result error) {
	changed, stop := w.subscribe(ctx, c)
	defer stop()
	for {
		f := &frame{target: w.out}
		began := time.Now()
		err := run(f)
		if hasEnded(ctx) && w.last != nil && !w.stale.Load() {
			return result
		}
		if err != nil && f.Len() == 0 {
			return err
		}
		result = err
		cost := w.refreshDuration(began)
		if err := w.show(f); err != nil {
			return err
		}
		throttle := max(watchThrottle, throttleFactor*cost)
		poll := max(watchPoll, pollFactor*cost)
		if !waitForChange(ctx, nil, throttle) || !waitForChange(ctx, changed, poll) {
			return result
		}
	}
}

// hasEnded reports whether ctx has ended. It also checks the deadline, because a connection can
// time out before the context does.
func hasEnded(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	overdue := limited && time.Now().After(deadline)
	return ctx.Err() != nil || overdue
}

// refreshDuration returns how long the last refresh took. The caller scales its delays by the
// result, so that large lists refresh less often. The result is 0 if slowness is not due to the
// list's size: a request has failed, or the list does not grow with the number of keys.
func (w *watcher) refreshDuration(began time.Time) time.Duration {
	if !w.perKey || w.stale.Load() {
		return 0
	}
	return time.Since(began)
}

func (w *watcher) subscribe(ctx context.Context, c *client.Client) (_ <-chan struct{}, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	changed := make(chan struct{}, 1)
	var running sync.WaitGroup
	running.Go(func() {
		// Errors are ignored: polling continues without events, and reports any lasting failure.
		_ = c.FollowWith(ctx, client.FollowOptions{Trouble: func(error) {}}, func(event wire.Event) {
			if w.OnEvent != nil && event.ID != "" {
				w.OnEvent(event)
			}
			select {
			case changed <- struct{}{}:
			default:
			}
		})
	})
	return changed, func() { cancel(); running.Wait() }
}

// waitForChange waits for a change, but at most for limit. It returns false if the context has
// ended.
func waitForChange(ctx context.Context, changed <-chan struct{}, limit time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-changed:
	case <-time.After(limit):
	}
	return ctx.Err() == nil
}

func (w *watcher) show(f *frame) error {
	last := w.last
	separator := ""
	w.last = f
	w.stale.Store(false)
	switch {
	case w.screen != nil:
		w.screen.show(f.String(), w.now())
		return nil
	case last == nil:
	case bytes.Equal(last.state, f.state), w.Appends && f.Len() == 0:
		return nil
	case w.Form == OutputYAML:
		separator = "---\n"
	case w.Form != outputJSON && !w.Appends:
		separator = "\n"
	}
	_, err := io.WriteString(w.out, separator+f.String())
	return err
}
