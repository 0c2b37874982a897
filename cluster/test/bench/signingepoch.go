package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// bulkAtOnce is how many selection proofs a validator client asks for at a time. Prysm asks for
	// one.
	bulkAtOnce = 8
	// blocksPerSlot is more than a chain has, so that an epoch gives enough samples.
	blocksPerSlot = 4
	// syncMembers is the number of our keys among the 512 members of the sync committee. It is
	// twice what 20,000 validators out of a million can expect.
	syncMembers = 20
)

// epochLoad collects the latencies of an epoch's duties, from their due times to their signatures.
type epochLoad struct {
	*attestations
	conns *signerConns

	mu       sync.Mutex
	took     map[string][]time.Duration
	failed   int
	firstErr error
}

// measureEpoch asks for all that Prysm asks for in an epoch. In the first slot that includes two
// selection proofs and a registration for each key. Attestations are due after a third of a slot:
// spread over a second in even slots, at one instant in odd ones.
func (a *attestations) measureEpoch(ctx context.Context, signerName string, conns *signerConns) []figure {
	l := &epochLoad{attestations: a, conns: conns, took: map[string][]time.Duration{}}
	// The signer accepts the next epoch too, so the measurement need not wait for an epoch to
	// begin.
	begin := time.Now()
	a.epoch = max(a.epoch+1, a.chain.Slot(begin)/slotsPerEpoch+1)
	a.used = len(a.keys)
	begin = a.chain.Start(max(a.chain.Slot(begin)+1, (a.epoch-1)*slotsPerEpoch))
	first := a.chain.Slot(begin)
	a.burstSlot = first
	var all sync.WaitGroup
	for _, keys := range a.byPod() {
		all.Go(func() { l.burst(ctx, begin, first, keys) })
	}
	for i := range int64(slotsPerEpoch) {
		if sleep.For(ctx, time.Until(a.chain.Start(first+i))) != nil {
			break
		}
		l.slot(ctx, &all, a.chain.Start(first+i), first+i, i)
	}
	all.Wait()
	if l.firstErr != nil {
		logProgress(fmt.Sprintf("  %s: not signed: %d, such as %v", signerName, l.failed, l.firstErr))
	}
	figures := []figure{{
		Name:  signerName + ", an epoch: requests without a signature",
		Unit:  "requests",
		Value: float64(l.failed),
	}}
	for _, kind := range slices.Sorted(maps.Keys(l.took)) {
		name := signerName + ", an epoch: " + kind
		figures = append(figures, latency(name, l.took[kind]), extreme(name+", slowest", l.took[kind], 1))
	}
	return figures
}

// nextBurst asks for the selection proofs and registrations of the epoch that follows the one in
// [attestations.measureEpoch], without other duties. All these messages were requested before,
// except one selection proof of each key.
func (s *signingBench) nextBurst(ctx context.Context) ([]figure, error) {
	const name = "Keysteward, the next epoch: selection proofs and registrations, "
	nodes, proxies, err := s.processIDs()
	if err != nil {
		return nil, err
	}
	processes := slices.Concat(nodes, proxies)
	l := &epochLoad{attestations: s.votes, conns: &s.conns, took: map[string][]time.Duration{}}
	before := processorTime(processes...)
	begin := time.Now()
	var all sync.WaitGroup
	for _, keys := range l.byPod() {
		all.Go(func() { l.burst(ctx, begin, l.burstSlot+slotsPerEpoch, keys) })
	}
	all.Wait()
	took := time.Since(begin)
	used := processorTime(processes...) - before
	if l.firstErr != nil {
		return nil, fmt.Errorf("selection proofs and registrations of the next epoch: %w", l.firstErr)
	}
	return []figure{
		{Name: name + "until the last", Unit: "s", Value: took.Seconds()},
		{Name: name + "processor time with clients", Unit: "s", Value: used.Seconds()},
	}, nil
}

func (a *attestations) byPod() map[string][]validatorKey {
	pods := map[string][]validatorKey{}
	for _, k := range a.keys {
		pods[k.proxy] = append(pods[k.proxy], k)
	}
	return pods
}

// burst asks for what one pod needs at the beginning of an epoch.
func (l *epochLoad) burst(ctx context.Context, begin time.Time, first int64, keys []validatorKey) {
	time.Sleep(time.Until(begin))
	var workers errgroup.Group
	workers.SetLimit(bulkAtOnce)
	for round := range int64(3) {
		for i, k := range keys {
			message := l.chain.SelectionProof(first + round*slotsPerEpoch + int64(i)*slotsPerEpoch/int64(len(keys)))
			if round == 2 {
				message = duties.Registration(k.pubkey, "0x"+strings.Repeat("11", 20))
			}
			workers.Go(func() error {
				l.ask(ctx, "", begin, duty{validatorKey: k, message: message})
				return nil
			})
		}
	}
	_ = workers.Wait()
	l.record("a pod's selection proofs and registrations, until the last", time.Since(begin), nil)
}

// slot starts the duties of the i-th slot. Each key attests in one slot of the epoch.
func (l *epochLoad) slot(ctx context.Context, all *sync.WaitGroup, begin time.Time, present, i int64) {
	slot := l.epoch*slotsPerEpoch + i
	n := int64(len(l.keys))
	due := func(kind string, d duty) {
		all.Go(func() { l.ask(ctx, kind, begin.Add(d.due), d) })
	}
	keys := l.keys[i*n/slotsPerEpoch : (i+1)*n/slotsPerEpoch]
	for j, k := range keys[:min(blocksPerSlot, len(keys))] {
		due("blocks", duty{k, l.chain.Block(slot, byte(j)), time.Duration(j) * 100 * time.Millisecond})
	}
	const third = secondsPerSlot * time.Second / 3
	for _, k := range l.keys[:min(syncMembers, n)] {
		due("", duty{k, l.chain.SyncMessage(present), third})
	}
	kind := "attestations at one instant"
	list := make([]duty, len(keys))
	vote := l.chain.Attestation(slot, 0)
	for j, k := range keys {
		list[j] = duty{validatorKey: k, message: vote}
	}
	if i%2 == 0 {
		kind = "attestations spread over a second"
		list = spreadDueTimes(list, time.Second)
	}
	for _, d := range list {
		d.due += third
		due(kind, d)
	}
}

func (l *epochLoad) ask(ctx context.Context, kind string, due time.Time, d duty) {
	time.Sleep(time.Until(due))
	err := l.conns.sign(ctx, d)
	l.record(kind, time.Since(due), err)
}

func (l *epochLoad) record(kind string, took time.Duration, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failed++
		l.firstErr = cmp.Or(l.firstErr, err)
	}
	if kind != "" {
		l.took[kind] = append(l.took[kind], took)
	}
}
