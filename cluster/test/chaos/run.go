package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/node/sleep"
)

// This file runs the phases of the chaos test. By default these are "faults", "duties" and
// "restores", and the first one that does not pass ends the run. Each phase has a new cluster of
// real processes. The first two phases take these steps ([program.injectRandomFaults]):
//
//  1. Start the clients, which record what they see.
//  2. Inject the faults of a plan that is drawn from the seed. Stop early if a violation is already
//     certain.
//  3. Heal all faults, and wait until the cluster serves its clients again.
//  4. Stop the clients, and audit the run (audit.go).
//
// The seed repeats the plan, but not the timing of the processes.

var errNoWork = overdueError("the cluster does not accept changes")

const (
	// afterTime is how long clients continue after all faults were healed.
	afterTime = 3 * time.Second
	// workTime limits the wait for the first changes after all faults were healed.
	workTime = 30 * time.Second
	// quickCheckGap is the time between checks for violations that make further faults useless.
	quickCheckGap = time.Second
	// New rounds of restores begin for --duration divided by restoreShare.
	restoreShare = 6
	// dutyThinkFactor slows the other clients in the phase "duties", so that they leave processor
	// time for the nodes.
	dutyThinkFactor = 10
)

// run leaves no process behind. It keeps the folder with data, logs and results unless the run
// passes, and prints its path.
func (p program) run(ctx context.Context, out io.Writer) (err error) {
	fmt.Fprintf(out, "chaos: SEED=%d NODES=%d DURATION=%s\n", p.seed, p.nodes, p.duration)
	dir := p.dir
	if dir == "" {
		dir, err = os.MkdirTemp("", "keysteward-chaos-")
		if err != nil {
			return p.conclude(out, nil, fmt.Errorf("temporary folder: %w", err))
		}
	}
	defer func() {
		if err != nil && ctx.Err() == nil {
			fmt.Fprintf(out, "chaos: SEED=%d: see data, logs, faults and history in %s\n",
				p.seed, dir)
			return
		}
		if p.dir == "" {
			_ = os.RemoveAll(dir)
		}
	}()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return p.conclude(out, nil, fmt.Errorf("folder: %w", err))
	}
	log, err := os.Create(filepath.Join(dir, "faults.log"))
	if err != nil {
		return p.conclude(out, nil, fmt.Errorf("log of faults: %w", err))
	}
	defer log.Close()
	return p.inFolder(ctx, io.MultiWriter(out, log), dir)
}

func (p program) inFolder(ctx context.Context, out io.Writer, dir string) (err error) {
	var found []string
	switch {
	case p.crash:
		found, err = p.withCluster(ctx, out, dir, p.crashAll)
	case p.phase == phaseRestores:
		found, err = p.restoreRounds(ctx, out, dir, p.duration)
	case p.phase != "":
		found, err = p.randomPhase(ctx, out, dir, p.phase, p.duration)
	default:
		found, err = p.allPhases(ctx, out, dir)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return p.conclude(out, found, err)
}

// allPhases ends after the first phase that does not pass. It skips "faults" or "duties" if --only
// names no fault of that phase.
func (p program) allPhases(ctx context.Context, out io.Writer, dir string) ([]string, error) {
	phases := slices.DeleteFunc([]string{phaseFaults, phaseDuties}, func(phase string) bool {
		return len(program{phase: phase, only: p.only}.kinds()) == 0
	})
	for _, phase := range phases {
		found, err := p.randomPhase(ctx, out, dir, phase, p.duration/time.Duration(len(phases)))
		if err != nil || len(found) > 0 {
			return found, err
		}
	}
	return p.restoreRounds(ctx, out, dir, p.duration/restoreShare)
}

// randomPhase runs the phase "faults" or "duties" on a new cluster.
func (p program) randomPhase(
	ctx context.Context,
	out io.Writer,
	dir, phase string,
	duration time.Duration,
) ([]string, error) {
	p.phase = phase
	p.duration = duration
	if phase == phaseDuties {
		dir = filepath.Join(dir, phaseDuties)
		p.think *= dutyThinkFactor
	}
	fmt.Fprintf(out, "chaos: PHASE=%s DURATION=%s\n", phase, duration)
	return p.withCluster(ctx, out, dir, p.injectRandomFaults)
}

// withCluster runs a test on a new cluster and returns its violations.
func (p program) withCluster(
	ctx context.Context,
	out io.Writer,
	dir string,
	test func(context.Context, io.Writer, *testCluster) ([]string, error),
) (found []string, err error) {
	s, err := startCluster(ctx, p, dir)
	if err != nil {
		return nil, s.referee.unjudged(err)
	}
	defer func() { err = errors.Join(s.referee.unjudged(err), s.close(ctx)) }()
	return test(ctx, out, s)
}

// restoreRounds runs at least one round, and keeps the folder of the last. Each round has a new
// cluster, because a cluster searches for its deposits after a restore, and every earlier restore
// makes that search longer.
func (p program) restoreRounds(
	ctx context.Context,
	out io.Writer,
	dir string,
	duration time.Duration,
) ([]string, error) {
	p.kubernetes = ""
	dir = filepath.Join(dir, phaseRestores)
	for began := time.Now(); ; p.seed++ {
		fmt.Fprintf(out, "chaos: PHASE=%s SEED=%d\n", phaseRestores, p.seed)
		found, err := p.withCluster(ctx, out, dir, p.restoreBackups)
		if err != nil || len(found) > 0 || time.Since(began) >= duration {
			return found, err
		}
		if err := os.RemoveAll(dir); err != nil {
			return nil, fmt.Errorf("folder of the last round: %w", err)
		}
	}
}

// injectRandomFaults runs clients and faults, heals all faults, and returns the violations.
func (p program) injectRandomFaults(
	ctx context.Context,
	out io.Writer,
	s *testCluster,
) ([]string, error) {
	w, err := startWorkload(ctx, s, p)
	if err != nil {
		return s.loggedErrors(), fmt.Errorf("before the first fault: %w", err)
	}
	defer w.stop()
	inj := newInjector(s, w.seen, out)
	sup := &supervisor{cluster: s, injector: inj}
	began := time.Now()
	notRecovered := p.runPlan(ctx, w, inj, sup, plan(p, p.kinds()))
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	took := time.Since(began)
	fmt.Fprintf(out, "chaos: the machine stalled for %d%% of the time\n",
		s.referee.stalls.stalledPercent(took))
	w.stop()
	if sought := w.matchingViolations(ctx); len(sought) > 0 {
		return sought, nil
	}
	early, needless := s.earlyElections()
	fmt.Fprintf(out, "chaos: %d elections began without a timeout\n", early)
	found := slices.Concat(notRecovered, needless, inj.violations(), sup.violations())
	patience := settleTime
	if sup.detectedBug() {
		patience = watchGap
	}
	more, err := p.audit(ctx, out, s, w, patience)
	fmt.Fprintf(out, "chaos: %s\n", p.figures(w, inj, sup, took))
	fmt.Fprintf(out, "chaos: faults left out: %s\n", p.describeSkippedFaults())
	found = append(found, more...)
	if s.duties != nil {
		verdict := s.duties.judge()
		fmt.Fprintf(out, "chaos: %s\n", verdict.figures())
		fmt.Fprintf(out, "chaos: %d alarms about members judged, in %d attention lists\n",
			len(s.duties.alarms), s.duties.attentionLists)
		found = append(found, verdict.violations...)
		s.referee.doubt(verdict.doubts...)
	}
	return found, err
}

// runPlan executes the plan and returns what did not recover afterwards.
func (p program) runPlan(
	ctx context.Context,
	w *workload,
	inj *injector,
	sup *supervisor,
	plan []plannedFault,
) (found []string) {
	defer sup.start(ctx)()
	faultTime, cancelFaults := context.WithCancel(ctx)
	defer cancelFaults()
	var watching sync.WaitGroup
	watching.Go(func() {
		w.awaitMatchingViolation(faultTime)
		cancelFaults()
	})
	watching.Go(func() {
		for sleep.For(faultTime, quickCheckGap) == nil {
			violated := len(w.signing.Found()) > 0 ||
				len(w.validators.received.Slashable()) > 0 ||
				sup.detectedBug()
			if violated {
				cancelFaults() // further faults would show nothing new
			}
		}
	})
	inj.execute(faultTime, plan)
	cancelFaults()
	watching.Wait()
	inj.log("all faults healed")
	if sup.detectedBug() {
		return nil // reported by supervisor.violations
	}
	if err := w.awaitRecovery(ctx, inj); err != nil {
		return inj.cluster.referee.blame(fmt.Errorf("after all faults were healed: %w", err))
	}
	return nil
}

// awaitRecovery waits until the cluster is healthy, and serves every kind of client.
func (w *workload) awaitRecovery(ctx context.Context, inj *injector) error {
	if err := w.cluster.awaitHealth(ctx); err != nil {
		return err
	}
	inj.log("the cluster is healthy")
	before := w.seen.changes.Load()
	acceptsChanges := func() bool { return w.seen.changes.Load() > before+pods }
	if err := await.For(ctx, workTime, errNoWork, acceptsChanges); err != nil {
		return err
	}
	if err := w.validators.awaitSigning(ctx); err != nil {
		return err
	}
	clientsEnd := time.Now().Add(afterTime)
	if err := w.sharedPods.awaitCopies(ctx); err != nil {
		return err
	}
	return sleep.For(ctx, time.Until(clientsEnd))
}
