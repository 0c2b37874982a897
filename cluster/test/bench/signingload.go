package main

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/cluster/duties"
)

// attestations gives each key one attestation per epoch.
type attestations struct {
	chain duties.Chain
	keys  []validatorKey
	epoch int64 // of the next attestations
	used  int   // keys that have attested in that epoch
	slot  int64 // of the last attestations
	// burstSlot is the first slot of the epoch that was measured last.
	burstSlot int64
}

// duty is one message to sign, usually an attestation. Its due time counts from the start of the
// load.
type duty struct {
	validatorKey

	message []byte
	due     time.Duration
}

// take returns attestations of one slot for the next n keys. All keys vote for the same data. The
// signer accepts at most one epoch ahead of the clock, so take waits until the epoch is near
// enough.
func (a *attestations) take(ctx context.Context, n int) ([]duty, error) {
	n = min(n, len(a.keys))
	if a.used+n > len(a.keys) {
		a.epoch++
		a.used = 0
	}
	if err := poll(ctx, 2*slotsPerEpoch*secondsPerSlot*time.Second, func() bool {
		return a.chain.Slot(time.Now())/a.chain.SlotsPerEpoch >= a.epoch-1
	}); err != nil {
		return nil, err
	}
	a.slot = a.epoch*a.chain.SlotsPerEpoch + int64(a.used)*a.chain.SlotsPerEpoch/int64(len(a.keys))
	message := a.chain.Attestation(a.slot, 0)
	list := make([]duty, n)
	for i := range list {
		list[i] = duty{validatorKey: a.keys[a.used+i], message: message}
	}
	a.used += n
	return list, nil
}

// spreadDueTimes sets random times within a period.
func spreadDueTimes(list []duty, period time.Duration) []duty {
	random := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // the same in every run
	for i := range list {
		list[i].due = time.Duration(random.Int64N(int64(period)))
	}
	return list
}

// attest asks for each signature when it is due, and returns the latencies, measured from the due
// times. It also counts the duties that were not signed, and returns the first error.
func (p *signerConns) attest(ctx context.Context, list []duty) (latencies []time.Duration, missed int, failure error) {
	latencies = make([]time.Duration, len(list))
	failures := make([]error, len(list))
	begin := time.Now()
	var all sync.WaitGroup
	for i, d := range list {
		all.Go(func() {
			time.Sleep(d.due)
			failures[i] = p.sign(ctx, d)
			latencies[i] = time.Since(begin) - d.due
		})
	}
	all.Wait()
	for _, err := range failures {
		if err != nil {
			failure = cmp.Or(failure, err)
			missed++
		}
	}
	return latencies, missed, failure
}

// attestAll has every worker ask for one signature after the other, until the duration has passed
// or the list is used up. A worker also stops when one of its requests fails.
func (p *signerConns) attestAll(ctx context.Context, list []duty, workers int, duration time.Duration) (figure, error) {
	var next atomic.Int64
	latencies := make([][]time.Duration, workers)
	failures := make([]error, workers)
	begin := time.Now()
	var all sync.WaitGroup
	for worker := range workers {
		all.Go(func() {
			var err error
			hasWork := func(i int64) bool { return i < int64(len(list)) && time.Since(begin) < duration }
			for i := next.Add(1) - 1; err == nil && hasWork(i); i = next.Add(1) - 1 {
				asked := time.Now()
				err = p.sign(ctx, list[i])
				if err == nil {
					latencies[worker] = append(latencies[worker], time.Since(asked))
				}
			}
			failures[worker] = err
		})
	}
	all.Wait()
	return rate("", "per second", slices.Concat(latencies...), time.Since(begin)), worstFailure(failures)
}

// worstFailure returns errUnavailable only if nothing else went wrong.
func worstFailure(failures []error) error {
	for _, err := range failures {
		if err != nil && !errors.Is(err, errUnavailable) {
			return err
		}
	}
	return cmp.Or(failures...)
}
