package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

const (
	// loadBefore is the time for which pods attest before a failure begins.
	loadBefore = 250 * time.Millisecond
	// blockRetryTimeout is the time after which a pod no longer repeats its request for a block.
	blockRetryTimeout = 10 * time.Second
	blockRetryPause   = 50 * time.Millisecond
)

// failure is something that happens to a linkedCluster while pods sign.
type failure struct {
	name string
	// fault is called for each run, with the index of that run's leader.
	fault func(leader int) faults.Fault
	// load is the time for which pods attest after the failure began. The failure ends when all
	// requests are answered.
	load time.Duration
}

// failureRuns collects the results of all runs of one failure.
type failureRuns struct {
	// atLeader and atFollowers have one value for each run: the time from the failure until the
	// last pod had its block signed. atLeader covers the pods whose proxy was connected to the
	// leader, and atFollowers the other pods.
	atLeader, atFollowers []time.Duration
	// attestations has the latency of the slowest attestation of each run.
	attestations []time.Duration
	elections    int64

	mu       sync.Mutex
	requests int
	failed   int
	firstErr error
	// unsigned counts the blocks without a signature after blockRetryTimeout.
	unsigned int
}

// beginHistories signs a block with each key, for the first slot of the coming attestations. The
// low watermark of an imported key is set at its first request, by cluster time. Cluster time stops
// during each failure, so a watermark that was set later would make the signer refuse these
// attestations.
func (c *linkedCluster) beginHistories(ctx context.Context) error {
	block := c.votes.chain.Block((c.votes.epoch+1)*slotsPerEpoch, 0)
	list := make([]duty, len(c.votes.keys))
	for i, key := range c.votes.keys {
		list[i] = duty{validatorKey: key, message: block}
	}
	if _, err := c.conns.attestAll(ctx, list, signingWorkers, time.Hour); err != nil {
		return fmt.Errorf("sign the first block of each key: %w", err)
	}
	return nil
}

// repeat injects the failure several times, each time into a healthy cluster.
func (c *linkedCluster) repeat(ctx context.Context, f failure, runs int) (*failureRuns, error) {
	results := &failureRuns{}
	before, err := c.awaitStable(ctx)
	if err != nil {
		return nil, err
	}
	for run := range runs {
		if err := c.runOnce(ctx, f, results); err != nil {
			return nil, fmt.Errorf("%s, run %d: %w", f.name, run+1, err)
		}
	}
	after, err := c.awaitStable(ctx)
	if err != nil {
		return nil, err
	}
	results.elections = after.term - before.term
	if results.firstErr != nil {
		logProgress(fmt.Sprintf("  %s: not signed: %d, such as %v", f.name, results.failed, results.firstErr))
	}
	return results, nil
}

func (c *linkedCluster) runOnce(ctx context.Context, f failure, results *failureRuns) error {
	// Pods attest at the real rate: once per key and epoch.
	period := loadBefore + f.load
	due := len(c.votes.keys) * int(period) / int(slotsPerEpoch*secondsPerSlot*time.Second)
	list, err := c.votes.take(ctx, max(due, len(c.proxies)))
	if err != nil {
		return err
	}
	stable, err := c.awaitStable(ctx)
	if err != nil {
		return err
	}
	// A proxy stays with the node to which it has switched. The restart divides the proxies among
	// all nodes again.
	c.stopProxies()
	if err := c.startProxies(ctx); err != nil {
		return err
	}
	var load sync.WaitGroup
	defer load.Wait()
	load.Go(func() {
		latencies, failed, err := c.conns.attest(ctx, spreadDueTimes(list, period))
		results.attestations = append(results.attestations, slices.Max(latencies))
		results.count(len(list), failed, err)
	})
	time.Sleep(loadBefore)
	begin := time.Now()
	heal, err := f.fault(stable.leader).Inject(ctx)
	if err != nil {
		return err
	}
	atLeader, atFollowers := c.proposeAll(ctx, list[:len(c.proxies)], stable.leader, begin, results)
	results.atLeader = append(results.atLeader, atLeader)
	results.atFollowers = append(results.atFollowers, atFollowers)
	load.Wait()
	return errors.Join(heal(context.WithoutCancel(ctx)), ctx.Err())
}

// proposeAll asks for a block with each of these keys at once. It returns the time from begin until
// the last pod had its block, separately for the proxies that were connected to the leader and for
// the others.
func (c *linkedCluster) proposeAll(
	ctx context.Context, keys []duty, leader int, begin time.Time, results *failureRuns,
) (atLeader, atFollowers time.Duration) {
	took := make([]time.Duration, len(keys))
	var all sync.WaitGroup
	for i, key := range keys {
		all.Go(func() {
			c.propose(ctx, key.validatorKey, begin.Add(blockRetryTimeout), results)
			took[i] = time.Since(begin)
		})
	}
	all.Wait()
	for i, key := range keys {
		usesLeader := func(p *signerProxy) bool { return p.address == key.proxy && p.node == leader }
		if slices.ContainsFunc(c.proxies, usesLeader) {
			atLeader = max(atLeader, took[i])
		} else {
			atFollowers = max(atFollowers, took[i])
		}
	}
	return atLeader, atFollowers
}

// propose repeats the request for a block until it is signed or the deadline has passed. Every
// attempt counts as a request.
func (c *linkedCluster) propose(ctx context.Context, key validatorKey, deadline time.Time, results *failureRuns) {
	// Skip the first slot of an epoch. beginHistories may have signed that block already, and a
	// node signs a repeated block without asking the leader.
	slot := max(c.votes.slot, c.votes.epoch*slotsPerEpoch+1)
	block := duty{validatorKey: key, message: c.votes.chain.Block(slot, 0)}
	for ctx.Err() == nil && time.Now().Before(deadline) {
		err := c.conns.sign(ctx, block)
		if err == nil {
			results.count(1, 0, nil)
			return
		}
		results.count(1, 1, err)
		time.Sleep(blockRetryPause)
	}
	results.mu.Lock()
	defer results.mu.Unlock()
	results.unsigned++
}

func (r *failureRuns) count(requests, failed int, firstErr error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests += requests
	r.failed += failed
	r.firstErr = cmp.Or(r.firstErr, firstErr)
}

// figures returns the figures of all runs.
func (r *failureRuns) figures(name string) []figure {
	runs := len(r.attestations)
	figures := []figure{
		median(name+": next block, proxies of the leader, median", r.atLeader),
		extreme(name+": next block, proxies of the leader, slowest", r.atLeader, 1),
		median(name+": next block, proxies of followers, median", r.atFollowers),
		extreme(name+": next block, proxies of followers, slowest", r.atFollowers, 1),
		extreme(name+": slowest attestation", r.attestations, 1),
		{
			Name:  fmt.Sprintf("%s: failed requests, of %d", name, r.requests),
			Unit:  "requests",
			Value: float64(r.failed),
			Runs:  runs,
		},
		{
			Name:  fmt.Sprintf("%s: elections in %d runs", name, runs),
			Unit:  "elections",
			Value: float64(r.elections),
			Runs:  runs,
		},
	}
	if r.unsigned > 0 {
		figures = append(figures, figure{
			Name: fmt.Sprintf("%s: blocks still unsigned after %s, so the times above are too short",
				name, blockRetryTimeout),
			Unit: "blocks", Value: float64(r.unsigned), Runs: runs,
		})
	}
	return figures
}
