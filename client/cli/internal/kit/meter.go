package kit

import (
	"fmt"
	"io"
	"time"

	"github.com/schollz/progressbar/v3"
)

// Meter shows progress: a bar on a terminal, otherwise lines, and nothing with --quiet. It is not
// safe for concurrent use.
type Meter struct {
	w        io.Writer
	Terminal bool
	quiet    bool

	bar   *progressbar.ProgressBar
	label string
	total int
	// printed is the count in the last progress line, or -1 before the first line.
	printed int
	// last is the last remark that Say printed.
	last string
}

func (a *App) Meter(w io.Writer, quiet bool) *Meter {
	return &Meter{w: w, Terminal: a.Terminal(w), quiet: quiet, printed: -1}
}

// Show displays progress such as "keys imported: 3 of 10", where label is the text before the
// colon.
func (m *Meter) Show(label string, done, total int) {
	if m.quiet {
		return
	}
	fresh := label != m.label || total != m.total
	if fresh {
		m.Close()
		m.label = label
		m.total = total
		m.printed = -1
	}
	if m.Terminal {
		if m.bar == nil {
			m.bar = progressbar.NewOptions(total, progressbar.OptionSetWriter(m.w),
				progressbar.OptionSetDescription(label),
				progressbar.OptionShowCount(), progressbar.OptionSetPredictTime(false),
				progressbar.OptionClearOnFinish(), progressbar.OptionSetWidth(30))
		}
		_ = m.bar.Set(done)
		return
	}
	// Print the first count, the last one, and one for each tenth of the total in between.
	step := max(1, total/10)
	justFinished := done == total && m.printed != done
	if m.printed < 0 || justFinished || done-m.printed >= step || done < m.printed {
		m.printed = done
		fmt.Fprintf(m.w, "%s: %d of %d\n", label, done, total)
	}
}

// Say prints a line unless it repeats the last one.
func (m *Meter) Say(remark string) {
	remark = OneLine(remark)
	if m.quiet || remark == m.last {
		return
	}
	m.last = remark
	if m.bar != nil {
		_ = m.bar.Clear()
	}
	fmt.Fprintln(m.w, remark)
	if m.bar != nil {
		_ = m.bar.RenderBlank()
	}
}

func (m *Meter) Close() {
	if m.bar != nil {
		_ = m.bar.Finish()
		m.bar = nil
	}
}

// waitIndicator shows what a command is waiting for. On a terminal it updates a single line, which
// includes the elapsed time. Otherwise it prints a new line for each change.
type waitIndicator struct {
	w        io.Writer
	Terminal bool
	quiet    bool
	since    time.Time
	// last is the last line that was printed.
	last  string
	shown bool
}

func NewWaiting(w io.Writer, terminal, quiet bool) *waitIndicator {
	return &waitIndicator{w: w, Terminal: terminal, quiet: quiet, since: time.Now()}
}

func (l *waitIndicator) Show(what string) {
	what = OneLine(what)
	switch {
	case l.quiet:
	case l.Terminal:
		l.shown = true
		fmt.Fprintf(l.w, "\r\x1b[K%s [%s]", what, time.Since(l.since).Round(time.Second))
	case what != l.last:
		l.last = what
		fmt.Fprintln(l.w, what)
	}
}

func (l *waitIndicator) End() {
	if l.shown {
		fmt.Fprint(l.w, "\r\x1b[K")
	}
}

// ManyFiles is the threshold for showing progress. No progress is shown for fewer files than this.
const ManyFiles = 1000
