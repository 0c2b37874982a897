// Command broken tests the chaos test, which must detect each broken build of builds.go (the
// product with one safeguard removed), and pass the controls (the intact product).
// scripts/test/chaos-broken runs it in the root of the repository. Its arguments are names of
// builds; the default is all.
//
// The exit code is 1 if a build has the wrong result. Otherwise it is 3 if the chaos test could not
// judge a build.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// runner compiles the broken builds, and runs the chaos test against each.
type runner struct {
	geth  string
	seed  uint64
	limit time.Duration
	jobs  int
	dir   string
	out   io.Writer
}

func main() {
	r := &runner{out: os.Stdout}
	flag.StringVar(&r.geth, "geth", "", "geth binary")
	flag.Uint64Var(&r.seed, "seed", 1, "seed of the first run of each build")
	flag.DurationVar(&r.limit, "limit", 10*time.Minute, "time in which each build must be detected")
	flag.IntVar(&r.jobs, "jobs", 1, "builds that run at a time; those of the phase duties always run alone")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	codes, err := r.testAll(ctx, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "chaos-broken:", err)
	}
	if err != nil || slices.Contains(codes, exitFailed) {
		os.Exit(exitFailed)
	}
	os.Exit(slices.Max(codes))
}

// testAll returns an exit code for each of the named builds.
func (r *runner) testAll(ctx context.Context, names []string) ([]int, error) {
	chosen, err := choose(names)
	if err != nil {
		return nil, err
	}
	r.dir, err = os.MkdirTemp("", "keysteward-broken-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(r.dir)
	if err := r.compile(ctx); err != nil {
		return nil, err
	}
	codes := make([]int, len(chosen))
	var running errgroup.Group
	running.SetLimit(max(r.jobs, 1))
	for i, b := range chosen {
		if b.phase != duties {
			running.Go(func() error {
				codes[i] = r.test(ctx, b)
				return nil
			})
		}
	}
	err = running.Wait()
	for i, b := range chosen {
		if b.phase == duties { // This phase judges how long signatures take.
			codes[i] = r.test(ctx, b)
		}
	}
	return codes, errors.Join(err, ctx.Err())
}

func choose(names []string) ([]build, error) {
	for _, name := range names {
		if !slices.ContainsFunc(builds, func(b build) bool { return b.name == name }) {
			return nil, fmt.Errorf("unknown build %q: see cluster/test/chaos/broken/builds.go", name)
		}
	}
	return slices.DeleteFunc(slices.Clone(builds), func(b build) bool {
		return len(names) > 0 && !slices.Contains(names, b.name)
	}), nil
}

func (r *runner) path(name string) string { return filepath.Join(r.dir, name) }

// compile builds keysteward with an overlay that contains all edits. It builds the chaos test
// without the overlay, because the test's audit replays the log with the intact state machine.
func (r *runner) compile(ctx context.Context) error {
	overlay, err := allEdits(".").WriteOverlay(r.dir)
	if err != nil {
		return err
	}
	for _, args := range [][]string{
		{"build", "-trimpath", "-o", r.path("chaos"), "./cluster/test/chaos"},
		{"build", "-trimpath", "-o", r.path("keysteward"), "-tags", "failpoints", "-overlay", overlay, "."},
	} {
		//nolint:gosec // our own files
		if out, err := exec.CommandContext(ctx, "go", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("compile: %w\n%s", err, out)
		}
	}
	return nil
}
