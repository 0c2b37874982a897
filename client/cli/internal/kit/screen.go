package kit

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/rivo/uniseg"
	"golang.org/x/term"

	"github.com/keysteward/keysteward/node/format"
)

// This size is assumed for a terminal that reports none.
const (
	UsualWidth  = 80
	UsualHeight = 24
)

// SizeOf returns the size of a terminal, and zeros for files and pipes.
func SizeOf(w io.Writer) (width, height int) {
	switch w := underlyingWriter(w).(type) {
	case interface{ Size() (int, int) }:
		return w.Size()
	case *os.File:
		if width, height, err := term.GetSize(int(w.Fd())); err == nil {
			return cmp.Or(width, UsualWidth), cmp.Or(height, UsualHeight)
		}
	}
	return 0, 0
}

// Controls reports whether w is a terminal that understands escape sequences.
func (a *App) Controls(w io.Writer) bool {
	width, _ := SizeOf(w)
	name, _ := a.LookupEnv("TERM")
	return width > 0 && name != "dumb"
}

var colorSequence = regexp.MustCompile("\x1b\\[[0-9;]*m")

// screen redraws a text in place on a terminal, with a last line that shows the age of the text. It
// does not change any terminal mode, so the terminal needs no reset if the command is killed.
type screen struct {
	w io.Writer

	mu      sync.Mutex
	text    string
	updated time.Time
}

func (s *screen) show(text string, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.updated.IsZero() {
		// Before the first text is drawn, earlier output is scrolled off the screen, so that it is
		// not overwritten.
		_, height := SizeOf(s.w)
		fmt.Fprint(s.w, strings.Repeat("\n", height))
	}
	s.text = text
	s.updated = now
	s.draw("Updated " + now.Format(time.TimeOnly) + ". Press Ctrl-C to quit.")
}

// warn shows the user why the text is not being updated.
func (s *screen) warn(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.updated.IsZero() {
		fmt.Fprintln(s.w, reason)
		return
	}
	s.draw("NOT UPDATED since " + s.updated.Format(time.TimeOnly) + ": " + reason)
}

func (s *screen) draw(footer string) {
	const (
		home       = "\x1b[H"
		clearBelow = "\x1b[J"
	)
	width, height := SizeOf(s.w)
	// Two lines are reserved for the footer and the cursor.
	linesLeft := height - 2
	end := 0
	for line := range strings.Lines(s.text) {
		linesLeft -= 1 + (uniseg.StringWidth(colorSequence.ReplaceAllString(line, ""))-1)/max(width, 2)
		if linesLeft < 0 {
			footer = fmt.Sprintf("(%s) %s", format.Plural(strings.Count(s.text[end:], "\n"), "more line"), footer)
			break
		}
		end += len(line)
	}
	// Some terminals copy the screen to their scrollback if it is cleared from the top. So the
	// first line is cleared separately.
	fmt.Fprint(s.w, home+"\x1b[K\n"+clearBelow+home+s.text[:end]+firstColumns(footer, width)+"\n")
}
