package local

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// console prints one line for each step of the launcher, and lets other output appear between those
// lines.
type console struct {
	mu  sync.Mutex
	out io.Writer
	// step is the label of the step whose line is not finished yet.
	step string
}

// printf prints lines below the current step.
func (c *console) printf(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.breakLine()
	fmt.Fprintf(c.out, format, args...)
}

// run runs a step and prints its result, such as "chain … ok 0.3s".
func (c *console) run(name string, step func() error) error {
	begun := time.Now()
	c.mu.Lock()
	c.step = fmt.Sprintf("%-22s", name+" …")
	fmt.Fprint(c.out, c.step, " ")
	c.mu.Unlock()

	err := step()

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.step == "" {
		// Other lines were printed during the step, so its label is printed again.
		fmt.Fprintf(c.out, "%-22s ", name+" …")
	}
	c.step = ""
	outcome := "ok"
	if err != nil {
		outcome = "failed"
	}
	fmt.Fprintf(c.out, "%s %.1fs\n", outcome, time.Since(begun).Seconds())
	return err
}

func (c *console) breakLine() {
	if c.step != "" {
		fmt.Fprintln(c.out)
		c.step = ""
	}
}

// lines returns a writer that prints each line indented.
func (c *console) lines() *lineWriter { return &lineWriter{console: c} }

type lineWriter struct {
	console     *console
	partialLine []byte
}

// Write implements io.Writer.
func (w *lineWriter) Write(p []byte) (int, error) {
	for _, b := range p {
		if b == '\n' {
			w.flush()
			continue
		}
		w.partialLine = append(w.partialLine, b)
	}
	return len(p), nil
}

// flush prints an unfinished line.
func (w *lineWriter) flush() {
	if len(w.partialLine) > 0 {
		w.console.printf("  %s\n", w.partialLine)
	}
	w.partialLine = w.partialLine[:0]
}
