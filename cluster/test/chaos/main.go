package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node/failpoint"
)

var errUsage = errors.New("wrong usage")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	p, err := parse(os.Args[1:])
	if err == nil {
		err = p.run(ctx, os.Stdout)
	}
	stop()
	switch {
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(os.Stderr, "chaos: interrupted")
	case errors.Is(err, errUsage):
		fmt.Fprintln(os.Stderr, "chaos:", err)
	}
	os.Exit(exitCode(err))
}

// Values of --phase.
const (
	phaseFaults   = "faults"
	phaseDuties   = "duties"
	phaseRestores = "restores"
)

// program holds the options of a run: its flags, and what this machine supports.
type program struct {
	keysteward, geth string
	nodes            int
	duration         time.Duration
	seed             uint64
	only             string
	phase            string // empty for all
	until            *regexp.Regexp
	gap              time.Duration
	think            time.Duration
	dir              string
	kubernetes       string
	disks            bool
	noLoops          error // why there are no loop devices
	// crash injects each fault at each failpoint of a deposit, instead of random faults.
	crash  bool
	runs   int
	points []failpoint.Name
	faults []string
}

func parse(args []string) (program, error) {
	p := program{disks: mayMount(), noLoops: faults.CheckLoopDisks(), points: crashPoints(), faults: crashFaults()}
	f := flag.NewFlagSet("chaos", flag.ExitOnError)
	f.StringVar(&p.keysteward, "keysteward", "", "keysteward binary, built with the tag failpoints")
	f.StringVar(&p.geth, "geth", "", "geth binary")
	f.IntVar(&p.nodes, "nodes", 3, "number of nodes: 3 or 5")
	f.DurationVar(&p.duration, "duration", 2*time.Minute, "time during which faults are injected")
	f.Uint64Var(&p.seed, "seed", uint64(time.Now().UnixNano()), "seed of all random decisions")
	f.StringVar(&p.only, "only", "", "comma-separated kinds of faults (default: all): "+strings.Join(kindNames(), ","))
	f.StringVar(&p.phase, "phase", "",
		"run only this phase: faults, duties or restores (default: "+
			"the first two for half of --duration each, then restores for a sixth)")
	f.Func("until", "pattern of violations: once a quick check finds one, end the phase without the full audit",
		func(s string) (err error) {
			p.until, err = regexp.Compile(s)
			return err
		})
	f.DurationVar(&p.gap, "gap", 2*time.Second, "mean time between faults")
	f.DurationVar(&p.think, "think", 20*time.Millisecond, "mean time between operations of a client")
	f.StringVar(&p.kubernetes, "kubernetes", "",
		"path of scripts/kubernetes, which starts a control plane for logical clouds (default: no logical clouds)")
	f.StringVar(&p.dir, "dir", "",
		"new folder for data, logs and results (default: a temporary one, deleted if there are no violations)")
	f.BoolVar(&p.crash, "crash", false,
		"instead of random faults, kill, pause and isolate the leader at each step of a deposit")
	f.IntVar(&p.runs, "runs", 1, "with --crash: repetitions of each fault at each point")
	point := f.String("point", "", fmt.Sprintf("with --crash: only this point of %v", p.points))
	fault := f.String("fault", "", "with --crash: only this fault of "+strings.Join(p.faults, ", "))
	if err := f.Parse(args); err != nil {
		return p, fmt.Errorf("%w: %w", errUsage, err)
	}
	if p.crash {
		p.kubernetes = "" // not used
	}
	if *point != "" {
		p.points = slices.DeleteFunc(p.points, func(n failpoint.Name) bool { return string(n) != *point })
	}
	if *fault != "" {
		p.faults = slices.DeleteFunc(p.faults, func(name string) bool { return name != *fault })
	}
	return p, p.check()
}

func (p program) check() error {
	if p.nodes != 3 && p.nodes != 5 {
		return fmt.Errorf("%w: --nodes %d: expected 3 or 5", errUsage, p.nodes)
	}
	if p.duration <= 0 || p.gap <= 0 || p.think <= 0 {
		return fmt.Errorf("%w: --duration, --gap and --think must be positive", errUsage)
	}
	if !slices.Contains([]string{"", phaseFaults, phaseDuties, phaseRestores}, p.phase) {
		return fmt.Errorf("%w: --phase %q: expected %s, %s or %s",
			errUsage, p.phase, phaseFaults, phaseDuties, phaseRestores)
	}
	if len(p.points) == 0 || len(p.faults) == 0 {
		return fmt.Errorf("%w: unknown --point or --fault: expected one of %v and %v",
			errUsage, crashPoints(), crashFaults())
	}
	return checkKinds(p.only)
}
