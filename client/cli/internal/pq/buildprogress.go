package pq

import (
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/format"
)

// buildProgress shows how far a run is: every second on a terminal, and otherwise in a line each
// minute.
type buildProgress struct {
	w     io.Writer
	quiet bool
	now   func() time.Time
	every time.Duration
	line  interface {
		Show(text string)
		End()
	}

	shown time.Time
	// work has been computed in busy, which leaves out checkpoints and waits for the cluster.
	work float64
	busy time.Duration
}

func newBuildProgress(a *kit.App, w io.Writer, quiet bool) *buildProgress {
	p := &buildProgress{w: w, quiet: quiet, now: a.Now, every: time.Minute, shown: a.Now()}
	p.line = kit.NewWaiting(w, a.Terminal(w), quiet)
	if a.Terminal(w) {
		p.every = time.Second
	}
	return p
}

func (p *buildProgress) clear() { p.line.End() }

func (p *buildProgress) say(text string, args ...any) {
	if !p.quiet {
		p.clear()
		fmt.Fprintf(p.w, text+"\n", args...)
	}
}

func (p *buildProgress) announce(keys int, size leanxmss.Size) error {
	each, err := leanxmss.EstimateBuild(size)
	if err != nil {
		return err
	}
	cores := runtime.GOMAXPROCS(0)
	p.say("building %s on %s with %s, which takes about %s on an idle machine", format.Plural(keys, "key"),
		format.Plural(cores, "core"), leanxmss.Kernel(), roughSpan(float64(each)*float64(keys)/float64(cores)))
	return nil
}

// follow returns the callback for a key after which so many others are to be built.
func (p *buildProgress) follow(others int) func(done, total uint64) {
	var last time.Time
	var lastDone uint64
	return func(done, total uint64) {
		now := p.now()
		percent := 100 * float64(done) / float64(total)
		switch {
		case !last.IsZero():
			p.work += float64(done - lastDone)
			p.busy += now.Sub(last)
		case done > 0:
			p.say("continuing from a checkpoint at %.1f %%", percent)
		}
		last, lastDone = now, done
		if p.work == 0 || now.Sub(p.shown) < p.every {
			return
		}
		p.shown = now
		left := float64(total-done) + float64(others)*float64(total)
		p.line.Show(fmt.Sprintf("%.1f %% of this key, and %d more to go: about %s left",
			percent, others, roughSpan(left*float64(p.busy)/p.work)))
	}
}

// roughSpan takes nanoseconds, because thousands of keys on a slow machine exceed a Duration.
func roughSpan(nanoseconds float64) string {
	const year = float64(365 * 24 * time.Hour)
	if nanoseconds >= 2*year {
		return fmt.Sprintf("%.0f years", nanoseconds/year)
	}
	return kit.Roughly(max(time.Second, time.Duration(nanoseconds)))
}
