package main

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/history"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	pods    = 16
	readers = 4
)

// workload contains all clients. The caller must stop it.
type workload struct {
	cluster    *testCluster
	program    program
	rec        *history.Recorder
	signing    *history.Signing
	seen       *observations
	depositors *depositors
	stakers    stakers
	clouds     *clouds // nil without Kubernetes
	validators *validators
	owners     *poolOwners
	sharedPods *sharedPods

	cancel  context.CancelFunc
	running sync.WaitGroup
	callers int
}

func newWorkload(ctx context.Context, s *testCluster, p program) (_ *workload, err error) {
	w := &workload{
		cluster:    s,
		program:    p,
		rec:        history.NewRecorder(),
		signing:    history.NewSigning(),
		seen:       &observations{},
		validators: newValidators(s),
	}
	w.depositors = &depositors{cluster: s, signing: w.signing, rec: w.rec}
	w.sharedPods = &sharedPods{
		validators: w.validators,
		loaded:     map[string][]string{},
		leftAt:     map[string]time.Duration{},
	}
	w.seen.leader.Store(-1)
	w.owners, err = newPoolOwners(ctx, s, w.seen)
	return w, err
}

// startWorkload starts all clients, and returns when validators sign.
func startWorkload(ctx context.Context, s *testCluster, p program) (*workload, error) {
	w, err := newWorkload(ctx, s, p)
	if err != nil {
		return nil, err
	}
	ctx, w.cancel = context.WithCancel(ctx)
	if s.duties != nil {
		w.running.Go(func() { s.watchAlarms(ctx) })
		if err := w.startProxiedPods(ctx); err != nil {
			w.stop()
			return nil, err
		}
	}
	// Wait for the first signatures before starting the other clients. On a slow machine, those
	// clients and the faults could delay the first deposits until the run ends without a signature.
	w.startValidatorsAndDepositors(ctx)
	if err := w.validators.awaitSigning(ctx); err != nil {
		w.stop()
		return nil, err
	}
	for i := range pods {
		one := w.newPod(podName(i), uint64(100+i))
		w.running.Go(func() { one.run(ctx) })
	}
	w.running.Go(func() { w.stakers.run(ctx, w.depositors, w.random(500)) })
	for i := range readers {
		one := &reader{caller: w.newCaller(), r: w.random(uint64(200 + i)), think: p.think}
		w.running.Go(func() { one.read(ctx) })
	}
	if s.kubernetes != nil {
		w.clouds, err = newClouds(ctx, s)
		if err != nil {
			w.stop()
			return nil, err
		}
		for i := range cloudClients {
			w.running.Go(func() { w.clouds.build(ctx, i, w.random(uint64(300+i))) }) //nolint:gosec // a handful
		}
	}
	return w, nil
}

func (w *workload) startValidatorsAndDepositors(ctx context.Context) {
	for i := range signerPods {
		one := w.newPod(signerName(i), uint64(400+i))
		one.remote = true
		w.running.Go(func() { w.validators.run(ctx, one) })
	}
	for i, name := range sharedPodNames() {
		one := w.newPod(name, uint64(600+i))
		w.running.Go(func() { w.sharedPods.run(ctx, one) })
	}
	w.running.Go(func() { w.depositors.run(ctx) })
	w.running.Go(func() { w.owners.askForKeys(ctx) })
	w.running.Go(func() { w.owners.pay(ctx, w.random(700)) })
}

// poolViolations returns the violations in pools that waiting cannot resolve.
func (w *workload) poolViolations(ctx context.Context) []string {
	chain, err := w.cluster.ledger.Read(ctx)
	if err != nil {
		return w.cluster.referee.blame(err)
	}
	return append(w.owners.overpaid(chain), w.sharedPods.violations(chain)...)
}

func (w *workload) newPod(name string, stream uint64) *pod {
	return &pod{caller: w.newCaller(), name: name, r: w.random(stream), think: w.program.think, signing: w.signing}
}

func (w *workload) newCaller() *caller {
	w.callers++
	s := w.cluster
	return &caller{
		apiClient: s.apiClient,
		id:        w.callers,
		apis:      s.Nodes.APIs(),
		pids:      s.Nodes.PID,
		rec:       w.rec,
		seen:      w.seen,
	}
}

func (w *workload) random(stream uint64) *rand.Rand {
	return rand.New(rand.NewPCG(w.program.seed, stream)) //nolint:gosec // not a secret
}

// stop stops all clients and waits for them.
func (w *workload) stop() {
	w.cancel()
	w.running.Wait()
}

// reader repeatedly reads allocations of random pods.
type reader struct {
	*caller
	r     *rand.Rand
	think time.Duration
}

func (x *reader) read(ctx context.Context) {
	for ctx.Err() == nil {
		kind := history.Read
		if x.r.IntN(2) == 0 {
			kind = history.StaleRead
		}
		x.caller.read(ctx, x.r.IntN(len(x.apis)), podName(x.r.IntN(pods)), kind)
		_ = sleep.For(ctx, time.Duration(x.r.ExpFloat64()*float64(x.think)))
	}
}
