package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmtest/brokenbuild"
)

// These are exit codes of the chaos test, and of this command.
const (
	exitPassed   = 0
	exitFailed   = 1
	exitUnjudged = 3
)

const (
	shortRun = 15 * time.Second
	longRun  = 90 * time.Second
	// overhead is the part of --limit that is reserved for the start and the audit of a run.
	overhead = 30 * time.Second
)

// result is what one run of the chaos test has reported.
type result struct {
	code   int
	output string
}

// from returns the output from a heading to the end.
func (r result) from(heading string) string {
	if i := strings.Index(r.output, heading); i >= 0 {
		return r.output[i:]
	}
	return ""
}

// evaluate returns what a run says about the build. If final is false, the caller tries another
// seed.
func (b build) evaluate(r result) (code int, final bool, text string) {
	violations := r.from("VIOLATIONS")
	switch {
	case r.code == exitUnjudged:
		return exitUnjudged, false, brief(r.from("COULD NOT JUDGE"))
	case r.code == exitPassed && b.isControl():
		return exitPassed, true, "passed"
	case r.code == exitPassed:
		return exitFailed, false, "no violation yet"
	case r.code != exitFailed, b.isControl():
		return exitFailed, true, "FAILED\n" + r.output
	case regexp.MustCompile(b.expected).MatchString(violations):
		return exitPassed, true, "detected by " + brief(violations)
	}
	return exitFailed, false, "only other " + brief(violations)
}

func (b build) isControl() bool { return len(b.edits) == 0 }

func brief(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	lines = lines[:min(len(lines), 8)]
	for i, line := range lines {
		lines[i] = fmt.Sprintf("%.300s", line)
	}
	return strings.Join(lines, "\n")
}

// test tries one seed after another, and returns the build's exit code.
func (r *runner) test(ctx context.Context, b build) int {
	began := time.Now()
	atLimit := exitFailed
	for seed := r.seed; ctx.Err() == nil; seed++ {
		duration := min(longRun, r.limit-time.Since(began)-overhead)
		if duration < shortRun {
			fmt.Fprintf(r.out, "%s: FAILED: the expected result was NOT seen within %s\n", b.name, r.limit)
			break
		}
		if seed == r.seed && (b.auditOnly || b.isControl()) {
			duration = shortRun
		}
		code, final, text := b.evaluate(r.chaos(ctx, b, seed, duration))
		fmt.Fprintf(r.out, "%s: after %.0f s, at SEED=%d: %s\n", b.name, time.Since(began).Seconds(), seed, text)
		if final {
			return code
		}
		if code == exitUnjudged {
			atLimit = exitUnjudged
		}
	}
	return atLimit
}

func (r *runner) chaos(ctx context.Context, b build, seed uint64, duration time.Duration) result {
	dir := r.path(b.name)
	defer os.RemoveAll(dir)
	// A control also runs with --until, to check that the quick checks report no false violation.
	// An empty pattern matches every violation.
	cmd := exec.CommandContext(ctx, r.path("chaos"), //nolint:gosec // our own program
		"--keysteward", r.path("keysteward"), "--geth", r.geth, "--dir", dir, "--phase", b.phase, "--only", b.only,
		"--until", b.expected, "--seed", strconv.FormatUint(seed, 10), "--duration", duration.String())
	cmd.Env = append(cmd.Environ(), brokenbuild.Variable+"="+b.name)
	// Interrupt the chaos test instead of killing it: it must stop its nodes and unmount their
	// disks.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		return result{-1, err.Error()}
	}
	return result{cmd.ProcessState.ExitCode(), string(out)}
}
