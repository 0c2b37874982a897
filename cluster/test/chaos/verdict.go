package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"
)

// These are the exit codes of a run that does not pass.
const (
	exitViolations  = 1
	exitUsage       = 2
	exitUnjudged    = 3
	exitInterrupted = 130
)

// The machine is busy if it has stalled for busyPercent of the last busyPeriod.
const (
	busyPercent = 25
	busyPeriod  = 30 * time.Second
)

var (
	errViolations = errors.New("violations found")
	errDoubts     = errors.New("the evidence is too weak")
)

// overdueError is the error of a wait that has reached its time limit.
type overdueError string

func (e overdueError) Error() string { return string(e) }

// Timeout is the method by which the standard library marks such errors.
func (overdueError) Timeout() bool { return true }

// onlyOverdue reports whether every cause of an error is a time limit.
func onlyOverdue(err error) bool {
	if joined, is := err.(interface{ Unwrap() []error }); is {
		return !slices.ContainsFunc(joined.Unwrap(), func(cause error) bool { return !onlyOverdue(cause) })
	}
	if limited, is := err.(interface{ Timeout() bool }); is && limited.Timeout() {
		return true
	}
	return err != nil && onlyOverdue(errors.Unwrap(err))
}

// referee applies one rule: a missed time limit is a violation only if the
// machine was not busy. Otherwise it is a doubt, and a run with a doubt neither passes nor accuses
// the cluster. A breach of safety, such as a slashable signature, is a violation on
// any machine, and never goes through the referee.
type referee struct {
	stalls stallMonitor

	mu     sync.Mutex
	doubts []string
}

// blameDelay takes what is still wrong when a time limit has just passed, and returns it as
// violations. If the machine was busy, it records doubts instead.
func (r *referee) blameDelay(findings ...string) (violations []string) {
	stalled := r.stalls.stalledPercent(busyPeriod)
	if stalled < busyPercent {
		return findings
	}
	for _, finding := range limitViolations(findings) {
		r.doubt(fmt.Sprintf("while the machine stalled for %d%% of the time: %s", stalled, finding))
	}
	return nil
}

// blame takes the result of a step that has just ended, and returns its error as a violation. If
// the step only timed out on a busy machine, it records a doubt instead.
func (r *referee) blame(err error) (violations []string) {
	switch {
	case err == nil:
		return nil
	case onlyOverdue(err):
		return r.blameDelay(err.Error())
	}
	return []string{err.Error()}
}

func (r *referee) doubt(reasons ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.doubts = append(r.doubts, reasons...)
}

func (r *referee) hasDoubts() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.doubts) > 0
}

// unjudged returns why a run could not judge, or nil. failure is the error that has just ended the
// run, or nil.
func (r *referee) unjudged(failure error) error {
	if len(r.blame(failure)) > 0 {
		return failure
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.doubts) == 0 {
		return nil
	}
	return fmt.Errorf("%w:\n    %s", errDoubts, strings.Join(r.doubts, "\n    "))
}

// conclude prints the verdict. The violations come last, because the command in ./broken reads from
// their heading to the end.
func (p program) conclude(out io.Writer, violations []string, unjudged error) error {
	if unjudged != nil {
		fmt.Fprintf(out, "chaos: SEED=%d: COULD NOT JUDGE: %v\n", p.seed, unjudged)
	}
	if len(violations) > 0 {
		fmt.Fprintf(out, "chaos: SEED=%d: %d VIOLATIONS\n    %s\n",
			p.seed, len(violations), strings.Join(violations, "\n    "))
		return errViolations
	}
	if unjudged == nil {
		fmt.Fprintf(out, "chaos: SEED=%d: no violation\n", p.seed)
	}
	return unjudged
}

func exitCode(err error) int {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, errViolations):
		return exitViolations
	case errors.Is(err, errUsage):
		return exitUsage
	case errors.Is(err, context.Canceled):
		return exitInterrupted
	}
	return exitUnjudged
}
