package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// restoreFaultTime is the time around an upload or a confirmation in which faults begin.
	restoreFaultTime = 3 * time.Second
	// restoreStepTime limits each step of a restore.
	restoreStepTime = 3 * time.Minute
	// operatorGap is the time between an operator's attempts.
	operatorGap = 250 * time.Millisecond
)

var (
	errNotResumed = overdueError("validators that kept their keys get no new signatures")
	errNoOffers   = overdueError("the cluster offers no keys")
)

// incident is an event that ends with a recovered or restored cluster.
type incident int

const (
	quorumLoss incident = iota
	restoreOverCluster
	totalLoss
)

// restoreRound recovers a cluster from one node while validators sign, and then restores an older
// backup twice: into its own cluster, and after all disks were lost.
//
// A restore discards acknowledged changes, so it needs a cluster of its own, in which neither
// linearizability nor the holders that pods remember are checked.
type restoreRound struct {
	program
	cluster     *testCluster
	clients     *restoreWorkload
	injector    *injector
	supervisor  *supervisor
	operator    *client.Client
	custody     *keyCustody
	leaves      *leafPod
	kinds       []faultKind
	r           *rand.Rand
	backup      bytes.Buffer
	openRestore wire.Restore
}

// restoreBackups runs one round and returns the violations.
func (p program) restoreBackups(ctx context.Context, out io.Writer, s *testCluster) (found []string, err error) {
	x := &restoreRound{program: p, cluster: s, r: rand.New(rand.NewPCG(p.seed, 2))} //nolint:gosec // not a secret
	// Leave out the faults at failpoints: they wait for deposits and commands, which a restore
	// stops.
	x.kinds = slices.DeleteFunc(p.kinds(), func(k faultKind) bool { return k.scope == atFailpoint })
	x.operator, err = s.newClient(0, callTime)
	if err != nil {
		return nil, err
	}
	defer x.operator.Close()
	x.clients, err = startRestoreWorkload(ctx, s, p)
	if err != nil {
		return nil, err
	}
	x.custody = &keyCustody{operator: x.operator, repeat: x.repeat}
	//nolint:gosec // not a secret
	x.leaves = &leafPod{operator: x.operator, repeat: x.repeat, r: rand.New(rand.NewPCG(p.seed, 3))}
	x.injector = newInjector(s, x.clients.seen, out)
	x.supervisor = &supervisor{cluster: s, injector: x.injector}
	failed := s.referee.blame(x.run(ctx))
	x.clients.stop()
	x.leaves.stop()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	received := x.clients.validators.received
	found = slices.Concat(limitViolations(received.Slashable()),
		limitViolations(received.Invalid()), x.injector.violations(), x.supervisor.violations())
	found = slices.Concat(found, limitViolations(x.leaves.judge.Violations()), failed, x.auditPools(ctx, out))
	fmt.Fprintf(out, "chaos: %d signatures with a post-quantum key, in %d starts\n",
		len(x.leaves.judge.Signatures()), x.leaves.starts.Load())
	more, err := s.auditRestored(ctx)
	fmt.Fprintf(out, "chaos: restores with %d faults, %d depositors with keys; %s\n",
		x.injector.injected, x.clients.depositors.served(), x.clients.validators.figures(x.clients.rec, nil))
	return slices.Concat(found, more, s.loggedErrors()), err
}

func (x *restoreRound) run(ctx context.Context) error {
	x.clients.owners.maxBatches.Store(batchesPerStep)
	if err := x.clients.awaitSignatures(ctx); err != nil {
		return fmt.Errorf("before the backup: %w", err)
	}
	if err := x.custody.prepare(ctx); err != nil {
		return err
	}
	if err := x.leaves.prepare(ctx, x.cluster.Nodes); err != nil {
		return err
	}
	if err := x.repeat(ctx, "backup", func() error {
		return x.operator.Backup(ctx, false, func(string) (io.Writer, error) {
			x.backup.Reset()
			return &x.backup, nil
		})
	}); err != nil {
		return err
	}
	x.leaves.start(ctx)
	if err := x.clients.awaitSignatures(ctx); err != nil { // signatures that the backup lacks
		return fmt.Errorf("after the backup: %w", err)
	}
	if err := x.awaitOffer(ctx); err != nil {
		return err
	}
	// The recovery from quorum loss comes first because it empties the log. The final audit needs a
	// log that begins at index 1, and the total loss later starts such a log.
	incidents := []incident{quorumLoss, restoreOverCluster, totalLoss}
	if x.r.IntN(2) == 0 {
		slices.Reverse(incidents[1:])
	}
	for _, how := range incidents {
		if err := x.survive(ctx, how); err != nil {
			return err
		}
	}
	return errors.Join(x.custody.finish(ctx), x.leaves.finish(ctx), x.clients.sharedPods.awaitCopies(ctx))
}

// survive returns when the cluster works again after an incident.
func (x *restoreRound) survive(ctx context.Context, how incident) error {
	if err := x.custody.changeAfterBackup(ctx); err != nil {
		return err
	}
	if err := x.loseDisks(ctx, how); err != nil {
		return err
	}
	if err := x.restoreWithFaults(ctx, how); err != nil {
		return err
	}
	x.clients.owners.restores.Add(1)
	repairPools := func() error { return x.clients.owners.repair(ctx, x.operator) }
	if err := x.repeat(ctx, "repair of pools", repairPools); err != nil {
		return err
	}
	if err := x.repeat(ctx, "end of the hold", func() error { return x.resumePayments(ctx) }); err != nil {
		return err
	}
	return errors.Join(x.custody.takeAll(ctx), x.awaitOffer(ctx))
}

// resumePayments lifts the hold that a restore puts on payments, unless the funding account is also
// stopped for another reason.
func (x *restoreRound) resumePayments(ctx context.Context) error {
	page, err := x.operator.DepositPage(ctx, "", "")
	if err != nil {
		return err
	}
	for _, account := range page.Accounts {
		if fsm.StopKindOf(account.Stop.Reason) == fsm.StoppedByHold {
			return x.operator.ResumeDeposits(ctx, account)
		}
	}
	return nil
}

// batchesPerStep bounds the offered keys, which each repair handles one by one. Without the bound,
// a slower machine would get more keys to repair.
const batchesPerStep = 4

// awaitOffer allows more batches of offered keys, and waits for one.
func (x *restoreRound) awaitOffer(ctx context.Context) error {
	before := len(x.clients.owners.offered())
	x.clients.owners.maxBatches.Add(batchesPerStep)
	return await.For(ctx, restoreStepTime, errNoOffers, func() bool { return len(x.clients.owners.offered()) > before })
}

// auditPools compares the pools with the chain. Keys that were paid for just before a confirmation
// may need one more repair.
func (x *restoreRound) auditPools(ctx context.Context, out io.Writer) (found []string) {
	var state nodeState
	_ = await.For(ctx, workTime, errUnsettled, func() bool {
		found, state = x.comparePools(ctx)
		return len(found) == 0
	})
	fmt.Fprintf(out, "chaos: %s; %s\n", poolFigures(state), x.clients.sharedPods.figures())
	return append(x.cluster.referee.blameDelay(found...), x.clients.poolViolations(ctx)...)
}

// comparePools reads the chain last, so that the ledger has the deposit of every key that the node
// has given to a pod.
func (x *restoreRound) comparePools(ctx context.Context) (found []string, state nodeState) {
	if err := x.clients.owners.placeAdopted(ctx, x.operator); err != nil {
		return []string{err.Error()}, state
	}
	state, err := x.cluster.state(ctx, x.cluster.Nodes.APIs()[0])
	if err != nil {
		return []string{err.Error()}, state
	}
	chain, err := x.cluster.ledger.Read(ctx)
	if err != nil {
		return []string{err.Error()}, state
	}
	return x.clients.owners.mismatches(chain, state), state
}

// loseDisks destroys the disks that an incident loses, and restarts the nodes. A total loss leaves
// a new cluster, which does not know what was signed after the backup. A quorum loss leaves a
// cluster that was recovered from the disk of the last leader.
func (x *restoreRound) loseDisks(ctx context.Context, how incident) (err error) {
	survivor := -1
	switch how {
	case restoreOverCluster:
		return nil
	case totalLoss:
		x.injector.log("lose all disks")
	case quorumLoss:
		survivor, err = x.cluster.Nodes.AwaitLeader(ctx)
		if err != nil {
			return err
		}
		x.injector.log("lose all disks but that of %s", faults.NodeName(survivor))
	}
	for i := range x.cluster.count {
		fault := x.cluster.Replace(i)
		if i == survivor {
			fault = x.cluster.Kill(i)
		}
		if _, err := fault.Inject(ctx); err != nil {
			return err
		}
	}
	if survivor >= 0 {
		var out bytes.Buffer
		args := []string{"cluster", "recover", "--data-dir", x.cluster.Nodes.DataDir(survivor), "--yes"}
		if err := x.cluster.Nodes.Execute(ctx, args, &out, &out); err != nil {
			return fmt.Errorf("%w: %s", err, &out)
		}
	}
	if err := x.cluster.Nodes.Restart(ctx); err != nil {
		return fmt.Errorf("start the nodes: %w", err)
	}
	return x.cluster.awaitHealth(ctx)
}

// restoreWithFaults returns when validators sign again and all faults are healed.
func (x *restoreRound) restoreWithFaults(ctx context.Context, how incident) error {
	defer x.supervisor.start(ctx)()
	if err := x.withFaults(ctx, x.restore); err != nil {
		return err
	}
	x.leaves.stop()
	if err := x.custody.beforeConfirmation(ctx, how, x.openRestore); err != nil {
		return err
	}
	if err := x.withFaults(ctx, x.confirm); err != nil {
		return err
	}
	x.leaves.start(ctx)
	if err := x.withFaults(ctx, x.leaves.awaitStarts); err != nil {
		return err
	}
	return x.cluster.awaitHealth(ctx)
}

// withFaults begins a step just before or after the first fault, because the step's commands take
// only a moment. All faults are healed when the step ends.
func (x *restoreRound) withFaults(ctx context.Context, step func(context.Context) error) error {
	p := x.program
	p.seed = x.r.Uint64()
	p.duration = restoreFaultTime
	p.gap /= 2
	planned := plan(p, x.kinds)
	faultTime, heal := context.WithCancel(ctx)
	var injecting sync.WaitGroup
	defer injecting.Wait()
	defer heal()
	injecting.Go(func() { x.injector.execute(faultTime, planned) })
	if len(planned) > 0 {
		_ = sleep.For(ctx, planned[0].at+time.Duration(x.r.NormFloat64()*float64(pollTime)))
	}
	return step(ctx)
}

// restore uploads the backup, and returns when the restore is open, that is, awaits confirmation.
// After a recovery, a restore is open without an upload.
func (x *restoreRound) restore(ctx context.Context) error {
	if err := x.repeat(ctx, "restore", func() error { return x.upload(ctx) }); err != nil {
		return err
	}
	return x.repeat(ctx, "restore status", func() error {
		r, err := x.operator.Restore(ctx)
		if err == nil && !r.Open {
			return fmt.Errorf("no restore is open: %+v", r)
		}
		x.openRestore = r
		return err
	})
}

// confirm confirms the open restore, and returns when validators sign again.
func (x *restoreRound) confirm(ctx context.Context) error {
	confirm := func() error { return x.operator.ConfirmRestore(ctx, x.openRestore.Number, false) }
	if err := x.repeat(ctx, "confirmation", confirm); err != nil {
		return err
	}
	if err := x.clients.awaitSignatures(ctx); err != nil {
		return fmt.Errorf("after a restore: %w", err)
	}
	x.injector.log("validators sign again")
	return nil
}

// upload restores the backup, unless an attempt with an unknown outcome has done so.
func (x *restoreRound) upload(ctx context.Context) error {
	if r, err := x.operator.Restore(ctx); err != nil || r.Open {
		return err
	}
	_, err := x.operator.RestoreBackup(ctx, client.RestoreOptions{ForceOlder: true},
		func() (io.ReadCloser, int64, error) {
			return io.NopCloser(bytes.NewReader(x.backup.Bytes())), int64(x.backup.Len()), nil
		})
	return err
}

var errOperator = overdueError("a command keeps failing")

// repeat repeats an operator's command until it succeeds.
func (x *restoreRound) repeat(ctx context.Context, name string, command func() error) error {
	var last error
	if err := await.For(ctx, restoreStepTime, errOperator, func() bool {
		last = command()
		if last != nil {
			_ = sleep.For(ctx, operatorGap)
		}
		return last == nil
	}); err != nil {
		return fmt.Errorf("%w: %s: %s", err, name, last.Error())
	}
	x.injector.log("%s done", name)
	return nil
}

// auditRestored stops the cluster, and checks what must hold across restores: no key has two
// deposits or is forgotten, audit records verify, and all nodes have one log that gives a valid
// state.
func (s *testCluster) auditRestored(ctx context.Context) (found []string, err error) {
	chain, err := s.ledger.Read(ctx)
	if err != nil {
		return nil, err
	}
	found = append(chain.RepeatedDeposits(), s.verifyAudit(ctx)...)
	var forgotten []string
	if err := await.For(ctx, workTime, errUnsettled, func() bool { // the node may lag
		state, err := s.state(ctx, s.Nodes.APIs()[0])
		forgotten = limitViolations(chain.Forgotten(state.Keys))
		return err == nil && len(forgotten) == 0
	}); err != nil {
		found = append(found, s.referee.blameDelay(append(forgotten, err.Error())...)...)
	}
	applied, err := s.appliedByAll(ctx)
	if err != nil {
		return append(found, s.referee.blame(err)...), nil
	}
	if err := s.stop(); err != nil {
		return nil, err
	}
	_, wrong := s.replayLogs(applied)
	return append(found, wrong...), nil
}
