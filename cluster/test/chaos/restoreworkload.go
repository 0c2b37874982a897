package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/cluster/await"
)

// steadyPods is the number of validators that keep their one key during all restores.
const steadyPods = 6

// restoreWorkload has validators whose keys move, validators that keep their keys, and depositors.
// The caller must stop it.
type restoreWorkload struct {
	*workload

	mu     sync.Mutex
	steady []string // public keys of the steady validators
}

func startRestoreWorkload(ctx context.Context, s *testCluster, p program) (_ *restoreWorkload, err error) {
	w := &restoreWorkload{}
	w.workload, err = newWorkload(ctx, s, p)
	if err != nil {
		return nil, err
	}
	ctx, w.cancel = context.WithCancel(ctx)
	w.validators.revisit = true
	w.startValidatorsAndDepositors(ctx)
	for i := range steadyPods {
		one := w.newPod(fmt.Sprintf("steady-%d", i), uint64(500+i))
		one.remote = true
		w.running.Go(func() { w.runSteady(ctx, one) })
	}
	return w, nil
}

func (w *restoreWorkload) runSteady(ctx context.Context, p *pod) {
	for uid := p.newUID(); ctx.Err() == nil; {
		if mine := p.obtain(ctx, uid, 1); mine != nil {
			w.mu.Lock()
			w.steady = append(w.steady, mine.Keys...)
			w.mu.Unlock()
			w.validators.newClient(p, uid, mine.Keys).run(ctx, math.MaxInt64)
		}
	}
}

// awaitSignatures waits until every steady validator has a signature for a slot that has not begun
// yet.
func (w *restoreWorkload) awaitSignatures(ctx context.Context) error {
	now := w.validators.chain.Slot(time.Now())
	before := map[string]int64{}
	return await.For(ctx, restoreStepTime, errNotResumed, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, key := range w.steady[len(before):] {
			before[key] = max(now, w.validators.received.LastSlot(key))
		}
		return len(w.steady) == steadyPods && !slices.ContainsFunc(w.steady, func(key string) bool {
			return w.validators.received.LastSlot(key) <= before[key]
		})
	})
}
