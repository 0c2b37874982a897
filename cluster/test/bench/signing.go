package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// slotDuties is the number of attestations that 20,000 validators owe in a slot.
	slotDuties     = 625
	spreadSlots    = 16
	burstSlots     = 4
	signingWorkers = 64
	lockedKeyBytes = 32 // of a secret, outside the heap
	firstKeys      = 20_000
	secondsPerSlot = 2 // shorter than usual: each key attests once per epoch
	slotsPerEpoch  = 32
)

// signingBench measures the remote signer.
type signingBench struct {
	*bench

	cluster *localCluster
	signers []string // HOST:PORT of each node's
	votes   *attestations
}

// measureSigning measures signatures of many keys: their latency, also without a leader, and their
// highest rate, beside a signer that uses PostgreSQL.
func measureSigning(ctx context.Context, b *bench) error {
	c, err := startCluster(ctx, b.bin, filepath.Join(b.dir, "signing"),
		fmt.Sprintf("--seconds-per-slot=%d", secondsPerSlot), fmt.Sprintf("--slots-per-epoch=%d", slotsPerEpoch))
	if err != nil {
		return err
	}
	defer c.stop()
	s := &signingBench{bench: b, cluster: c}
	secrets, err := makeSecrets(b.signingKeys)
	if err != nil {
		return err
	}
	api, err := c.apiClient(ctx)
	if err != nil {
		return err
	}
	defer api.Close()
	if err := s.prepare(ctx, api, func() error { return importFree(ctx, api, secrets) }); err != nil {
		return err
	}
	for _, measure := range []func(context.Context) ([]figure, error){s.latencies, s.failovers, s.starts} {
		if err := b.add(measure(ctx)); err != nil {
			return err
		}
	}
	peer, err := startPostgresSigner(ctx, b, b.signingKeys)
	if err != nil {
		return err
	}
	defer peer.stop()
	return b.add(s.rates(ctx, peer, secrets))
}

// prepare imports keys and gives them to validator clients, and measures the memory that this needs
// beyond that of keys in the pool.
func (s *signingBench) prepare(ctx context.Context, api *client.Client, importAll func() error) error {
	logProgress(fmt.Sprintf("  importing %d keys", s.signingKeys))
	begin := time.Now()
	if err := importAll(); err != nil {
		return fmt.Errorf("import keys: %w", err)
	}
	before, err := s.liveHeap(ctx)
	if err != nil {
		return err
	}
	f, err := s.cluster.file()
	if err != nil {
		return err
	}
	for _, n := range f.Nodes {
		s.signers = append(s.signers, strings.TrimPrefix(n.Signer, "http://"))
	}
	s.votes = &attestations{chain: f.Beacon}
	s.votes.chain.SecondsPerSlot, s.votes.chain.SlotsPerEpoch = secondsPerSlot, slotsPerEpoch
	if s.votes.keys, err = s.cluster.allocateToClients(ctx, api, s.signingKeys); err != nil {
		return fmt.Errorf("allocate keys: %w", err)
	}
	if err := s.votes.endUnknownHistories(ctx); err != nil {
		return err
	}
	logProgress(fmt.Sprintf("  prepared in %.0f s", time.Since(begin).Seconds()))
	list, err := s.votes.take(ctx, firstKeys)
	if err != nil {
		return err
	}
	first, err := attestAll(ctx, s.signers, list, startTimeout)
	if err != nil {
		return err
	}
	first.Name = "first attestations of keys"
	for _, k := range s.votes.keys {
		k.client.Close() // connections need memory too
	}
	after, err := s.liveHeap(ctx)
	if err != nil {
		return err
	}
	return s.add([]figure{first, {
		Name: fmt.Sprintf("memory of a node per key with the remote signer, beyond a key in the pool, %d keys", s.signingKeys), Unit: "B",
		Value: (after-before)/float64(s.signingKeys) + lockedKeyBytes,
	}}, nil)
}

var heapAlloc = regexp.MustCompile(`(?m)^# HeapAlloc = ([0-9]+)$`)

// liveHeap returns the largest live heap of a node in bytes.
func (s *signingBench) liveHeap(ctx context.Context) (float64, error) {
	f, err := s.cluster.file()
	if err != nil {
		return 0, err
	}
	var heaps []float64
	for _, n := range f.Nodes {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.API+"/debug/pprof/heap?gc=1&debug=1", nil)
		if err != nil {
			return 0, fmt.Errorf("heap: %w", err)
		}
		req.Header.Set("Authorization", "Bearer "+s.cluster.token)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return 0, fmt.Errorf("heap: %w", err)
		}
		profile, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		found := heapAlloc.FindSubmatch(profile)
		if err != nil || found == nil {
			return 0, fmt.Errorf("heap: status %d: %w", resp.StatusCode, err)
		}
		heap, err := strconv.ParseFloat(string(found[1]), 64)
		if err != nil {
			return 0, fmt.Errorf("heap: %w", err)
		}
		heaps = append(heaps, heap)
	}
	return slices.Max(heaps), nil
}

// latencies measures the duties of a slot spread over a second, and at one instant. The figures are
// those of the best slot, with the least other work on the machine.
func (s *signingBench) latencies(ctx context.Context) ([]figure, error) {
	measure := func(name string, slots int, period time.Duration) (best figure, err error) {
		for range slots {
			list, err := s.votes.take(ctx, slotDuties)
			if err != nil {
				return best, err
			}
			if period > 0 {
				spread(list, period)
			}
			latencies, missed, err := attest(ctx, list)
			if missed > 0 {
				return best, err
			}
			f := latency(fmt.Sprintf("%d attestations %s, best of %d slots: the slowest", slotDuties, name, slots), latencies)
			if f.Value = quantile(latencies, 1); best.Runs == 0 || f.P99ms < best.P99ms {
				best = f
			}
			time.Sleep(time.Second)
		}
		return best, nil
	}
	spreadOut, err := measure("spread over a second", spreadSlots, time.Second)
	if err != nil {
		return nil, err
	}
	instant, err := measure("at one instant", burstSlots, 0)
	return []figure{spreadOut, instant}, err
}

// failovers kills the leader while attestations are due all the time.
func (s *signingBench) failovers(ctx context.Context) ([]figure, error) {
	const seconds = 4
	var slowest []time.Duration
	var missed int
	for range s.bench.failovers {
		if err := poll(ctx, rejoinTimeout, func() bool { return s.cluster.caughtUp(ctx) }); err != nil {
			return nil, fmt.Errorf("not all nodes are caught up: %w", err)
		}
		leader, err := s.cluster.leader(ctx)
		if err != nil {
			return nil, err
		}
		list, err := s.votes.take(ctx, seconds*slotDuties)
		if err != nil {
			return nil, err
		}
		killed := make(chan error, 1)
		time.AfterFunc(time.Second, func() { killed <- syscall.Kill(leader.PID, syscall.SIGKILL) })
		latencies, late, failure := attest(ctx, spread(list, seconds*time.Second))
		if err := <-killed; err != nil {
			return nil, fmt.Errorf("kill the leader: %w", err)
		}
		if late > 0 {
			logProgress(fmt.Sprintf("  not signed: %d, such as %v", late, failure))
		}
		missed, slowest = missed+late, append(slowest, slices.Max(latencies))
		if err := s.cluster.cmd.Process.Signal(syscall.SIGHUP); err != nil {
			return nil, fmt.Errorf("restart node: %w", err)
		}
	}
	return []figure{
		median("kill -9 of the leader under this load: slowest attestation, median", slowest),
		extreme("kill -9 of the leader under this load: slowest attestation, slowest", slowest, 1),
		{
			Name: "kill -9 of the leader under this load: attestations without a signature", Unit: "attestations", Value: float64(missed),
			Runs: s.bench.failovers,
		},
	}, nil
}

// starts kills all nodes, and measures the time from the next election until the duties of a slot
// are signed.
func (s *signingBench) starts(ctx context.Context) ([]figure, error) {
	const runs = 3
	var took []time.Duration
	for range runs {
		if err := poll(ctx, rejoinTimeout, func() bool { return s.cluster.caughtUp(ctx) }); err != nil {
			return nil, fmt.Errorf("not all nodes are caught up: %w", err)
		}
		list, err := s.votes.take(ctx, slotDuties)
		if err != nil {
			return nil, err
		}
		if err := s.cluster.restartAll(ctx); err != nil {
			return nil, fmt.Errorf("restart all nodes: %w", err)
		}
		for !s.elected(ctx) {
			if err := ctx.Err(); err != nil {
				return nil, fmt.Errorf("no leader after a start: %w", err)
			}
			time.Sleep(retryInterval)
		}
		latencies, missed, err := attest(ctx, list)
		if missed > 0 {
			return nil, fmt.Errorf("after a start: %d of %d not signed: %w", missed, slotDuties, err)
		}
		took = append(took, slices.Max(latencies))
	}
	return []figure{
		median(fmt.Sprintf("kill -9 of all nodes: from the election until %d attestations are signed, median", slotDuties), took),
		extreme(fmt.Sprintf("kill -9 of all nodes: from the election until %d attestations are signed, slowest", slotDuties), took, 1),
	}, nil
}

// restartAll kills all nodes at once and starts them again.
func (c *localCluster) restartAll(ctx context.Context) error {
	before, err := c.file()
	if err != nil {
		return err
	}
	for _, n := range before.Nodes {
		if err := syscall.Kill(n.PID, syscall.SIGKILL); err != nil {
			return fmt.Errorf("kill a node: %w", err)
		}
	}
	return poll(ctx, startTimeout, func() bool {
		_ = c.cmd.Process.Signal(syscall.SIGHUP) // restarts those whose end it has noticed
		now, err := c.file()
		if err != nil {
			return false
		}
		for i, n := range now.Nodes {
			if n.PID == before.Nodes[i].PID {
				return false
			}
		}
		return true
	})
}

func (s *signingBench) elected(ctx context.Context) bool {
	f, err := s.cluster.file()
	if err != nil {
		return false
	}
	for _, n := range f.Nodes {
		var status wire.Cluster
		if code, err := s.cluster.call(ctx, http.MethodGet, n.API+"/v1/cluster", nil, &status); err == nil && code == http.StatusOK &&
			status.Leader != "" {
			return true
		}
	}
	return false
}

// contender is a load whose highest rate is compared.
type contender struct {
	name      string
	processes []int // besides this one
	load      func([]duty) (figure, error)
}

// rates measures the highest rates in turns, so that other work on the machine affects all. The
// figures are the best of all rounds.
func (s *signingBench) rates(ctx context.Context, peer *postgresSigner, secrets []*validator.SecretKey) ([]figure, error) {
	const part = 2 // of the keys, in each round: they attest once per epoch
	f, err := s.cluster.file()
	if err != nil {
		return nil, err
	}
	var nodes, others []int
	for _, n := range f.Nodes {
		nodes = append(nodes, n.PID)
	}
	for _, p := range peer.processes {
		others = append(others, p.Process.Pid)
	}
	all := []contender{
		{"BLS signatures alone", nil, func([]duty) (figure, error) {
			return signaturesAlone(secrets, s.duration), nil
		}},
		{"attestations", nodes, func(list []duty) (figure, error) {
			return attestAll(ctx, s.signers, list, s.duration)
		}},
		{"attestations with PostgreSQL", others, func(list []duty) (figure, error) {
			return attestAll(ctx, []string{peer.address}, list, s.duration)
		}},
	}
	rates, costs := make([]figure, len(all)), make([]figure, len(all))
	for range s.rounds {
		list, err := s.votes.take(ctx, s.signingKeys/part)
		if err != nil {
			return nil, err
		}
		for i, c := range all {
			rate, cost, err := costOf(c.name+": processor time of each, with clients", c.processes, func() (figure, error) { return c.load(list) })
			if err != nil {
				return nil, fmt.Errorf("%s: %w", c.name, err)
			}
			if rate.Name = c.name; rate.Value > rates[i].Value {
				rates[i] = rate
			}
			if costs[i].Value == 0 || cost.Value < costs[i].Value {
				costs[i] = cost
			}
		}
	}
	return append(slices.Concat(rates, costs),
		figure{Name: "attestations: multiple of the rate with PostgreSQL", Unit: "times", Value: rates[1].Value / rates[2].Value, Runs: s.rounds},
		figure{
			Name: "attestations: part of the rate of BLS signatures alone", Unit: "%", Value: 100 * rates[1].Value / rates[0].Value, Runs: s.rounds,
		},
	), nil
}
