package kit

import (
	"fmt"
	"io"
	"time"
)

// waiting shows what a command is waiting for. On a terminal it updates a single line, which includes the elapsed time.
// Otherwise it prints a new line for each change.
type waiting struct {
	w        io.Writer
	Terminal bool
	quiet    bool
	since    time.Time
	// last is the last line that was printed.
	last  string
	shown bool
}

func NewWaiting(w io.Writer, terminal, quiet bool) *waiting {
	return &waiting{w: w, Terminal: terminal, quiet: quiet, since: time.Now()}
}

func (l *waiting) Show(what string) {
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

func (l *waiting) End() {
	if l.shown {
		fmt.Fprint(l.w, "\r\x1b[K")
	}
}
