package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	sharedPoolName = "shared"
	mainnetSlot    = 12 * time.Second
	// sharedWindow is the length of a measurement in which clients attest.
	sharedWindow = 2 * mainnetSlot
	// importTimePerKey is the time allowed for importing one key. If the import is slower, the
	// benchmark has to wait for one more epoch.
	importTimePerKey = 1300 * time.Microsecond
	loadTimeout      = 5 * time.Minute
	// watermarkSlots is the number of slots that must pass between the confirmation of a key and
	// the first epoch in which it signs. One of these slots is a margin for elections: the time
	// since the confirmation is measured in cluster time, which stands still without a leader.
	watermarkSlots = 5
)

// sharedBench measures a shared pool on a chain with mainnet's slots and epochs. A shared pool
// divides its keys among its pods: a pod's part is its share, and each key is loaded in as many
// pods as the pool has copies.
type sharedBench struct {
	*bench

	cluster *localCluster
	pool    client.Pool
	pods    *sharedPods
	// firstSlot is the first slot in which the keys can sign.
	firstSlot int64
}

func measureSharedPool(ctx context.Context, b *bench) error {
	return b.withSharedPool(ctx, "shared", func(ctx context.Context, s *sharedBench) error {
		if err := s.add(s.startPods(ctx, "all pods start")); err != nil {
			return err
		}
		return s.measure(ctx)
	})
}

// withSharedPool starts a cluster, and calls measure when its pool has keys, but no pods yet.
func (b *bench) withSharedPool(
	ctx context.Context, folder string, measure func(context.Context, *sharedBench) error,
) error {
	if b.sharedKeys < 1 || b.sharedPods < 1 {
		return fmt.Errorf("--shared-keys %d and --shared-pods %d: both must be at least 1", b.sharedKeys, b.sharedPods)
	}
	// Imported keys sign from the next epoch on, so the genesis is chosen to let an epoch begin
	// soon after the import.
	nextEpoch := time.Now().Add(time.Duration(b.sharedKeys)*importTimePerKey + (watermarkSlots+1)*mainnetSlot)
	genesis := nextEpoch.Add(-10 * slotsPerEpoch * mainnetSlot).Unix()
	c, err := startClusterWith(ctx, b.bin, filepath.Join(b.dir, folder), true,
		fmt.Sprint("--genesis-time=", genesis),
		fmt.Sprint("--seconds-per-slot=", mainnetSlot.Seconds()),
		fmt.Sprint("--slots-per-epoch=", slotsPerEpoch),
		fmt.Sprint("--heartbeat-timeout=", b.heartbeat))
	if err != nil {
		return err
	}
	defer c.Stop()
	api, err := c.apiClient(ctx)
	if err != nil {
		return err
	}
	defer api.Close()
	f, err := c.ReadFile()
	if err != nil {
		return err
	}
	pods := &sharedPods{
		keysteward: filepath.Join(b.bin, "keysteward"),
		tokenDir:   c.Dir,
		signers:    f.Signers(),
		caFile:     f.CAFile,
		api:        api,
		chain:      f.Beacon,
		maxKeys:    5 * b.sharedKeys / (2 * b.sharedPods),
		firstSlot:  never,
		polls:      jsonClient{http: &http.Client{Transport: &http.Transport{}}},
	}
	pods.chain.GenesisTime = genesis
	pods.chain.SecondsPerSlot = int64(mainnetSlot.Seconds())
	pods.chain.SlotsPerEpoch = slotsPerEpoch
	ctx, stop := context.WithCancel(ctx)
	defer pods.wait()
	defer stop()
	s := &sharedBench{bench: b, cluster: c, pool: api.Pool(sharedPoolName), pods: pods}
	s.firstSlot, err = s.fill(ctx, api)
	if err != nil {
		return err
	}
	return measure(ctx, s)
}

// fill gives the pool its keys. It returns the first slot in which the keys can sign.
func (s *sharedBench) fill(ctx context.Context, api *client.Client) (first int64, err error) {
	logProgress(fmt.Sprintf("  importing %d keys", s.sharedKeys))
	secrets, err := makeSecrets(s.sharedKeys)
	if err != nil {
		return 0, err
	}
	if err := importFree(ctx, api, secrets); err != nil {
		return 0, fmt.Errorf("import keys: %w", err)
	}
	first = ((s.pods.chain.Slot(time.Now())+watermarkSlots-1)/slotsPerEpoch + 1) * slotsPerEpoch
	// The pool becomes shared only after all keys are moved into it, so that the nodes do not
	// divide its keys again after each move.
	if err := s.setCopies(ctx, 0); err != nil {
		return 0, err
	}
	logProgress("  moving the keys into the pool")
	for part := range slices.Chunk(secrets, client.MaxMovedKeys) {
		keys := make([]string, len(part))
		for i, secret := range part {
			keys[i] = secret.PublicKey().String()
		}
		if err := s.pool.MoveKeys(ctx, keys); err != nil {
			return 0, err
		}
	}
	return first, s.setCopies(ctx, 2)
}

// killLeader kills the leader while the clients attest, and measures until it has restarted and
// caught up.
func (s *sharedBench) killLeader(ctx context.Context, name string) ([]figure, error) {
	logProgress("  " + name)
	s.pods.conns.closeIdle() // A proxy closes a connection that has been idle for three minutes.
	termBefore, err := s.cluster.highestTerm(ctx)
	if err != nil {
		return nil, err
	}
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return nil, err
	}
	if err := syscall.Kill(leader.PID, syscall.SIGKILL); err != nil {
		return nil, fmt.Errorf("kill the leader: %w", err)
	}
	if err := sleep.For(ctx, 2*mainnetSlot); err != nil {
		return nil, err
	}
	if err := s.cluster.RestartStopped(); err != nil {
		return nil, fmt.Errorf("restart the former leader: %w", err)
	}
	if err := poll(ctx, startTimeout, func() bool { return s.cluster.caughtUp(ctx) }); err != nil {
		return nil, fmt.Errorf("the former leader has not caught up: %w", err)
	}
	termAfter, err := s.cluster.highestTerm(ctx)
	if err != nil {
		return nil, err
	}
	s.hadProblems = s.hadProblems || termAfter > termBefore+1
	return append(s.takeRequests(name), figure{
		Name:  name + ": elections",
		Unit:  "terms",
		Value: float64(termAfter - termBefore),
	}), nil
}

func (s *sharedBench) takeRequests(name string) []figure {
	figures, failed := s.pods.takeRequests(name)
	s.hadProblems = s.hadProblems || failed
	return figures
}

func (s *sharedBench) setCopies(ctx context.Context, copies int64) error {
	address := "0x" + strings.Repeat("11", 20)
	_, err := s.pool.Put(ctx, wire.PoolSpec{
		Namespaces:        []string{benchNamespace},
		Payer:             wire.PoolSpecPayerPayerExternal,
		WithdrawalAddress: address,
		FeeRecipient:      address,
		Shared:            wire.PoolSharing{Copies: copies},
	})
	return err
}

// awaitLoaded waits until the clients have this number of keys in all.
func (s *sharedBench) awaitLoaded(ctx context.Context, keys int) error {
	var loaded int64
	err := poll(ctx, loadTimeout, func() bool {
		time.Sleep(mainnetSlot / 2) // The leader counts all keys for each answer.
		pool, _ := s.pool.Get(ctx)
		loaded = 0
		for _, p := range pool.Pods {
			loaded += p.Loaded
		}
		logProgress(fmt.Sprintf("  the clients have loaded %d of %d keys", loaded, keys))
		return loaded == int64(keys)
	})
	if err != nil {
		return fmt.Errorf("the clients have loaded %d of %d keys: %w", loaded, keys, err)
	}
	return nil
}

func (s *sharedBench) measure(ctx context.Context) error {
	first := max(s.firstSlot, s.pods.chain.Slot(time.Now())+1)
	s.pods.attestFrom(first)
	if err := sleep.For(ctx, time.Until(s.pods.chain.Start(first+1))); err != nil {
		return err
	}
	s.figures = append(s.figures, s.takeRequests("the first slot")...)
	if err := s.add(s.window(ctx, "at rest", sharedWindow, nil)); err != nil {
		return err
	}
	s.pods.attestFrom(never)
	if err := s.add(s.window(ctx, "pods only report", 2*mainnetSlot, nil)); err != nil {
		return err
	}
	s.pods.attestFrom(first)
	err := s.add(s.compareShares(ctx, 2, func() error {
		return s.add(s.window(ctx, "a pod joins", sharedWindow, func() error { return s.pods.add(ctx, 1) }))
	}))
	if err != nil {
		return err
	}
	if err := s.add(s.health(ctx)); err != nil {
		return err
	}
	for round := range s.rounds {
		if err := s.add(s.killLeader(ctx, fmt.Sprint("the leader is killed, round ", round+1))); err != nil {
			return err
		}
	}
	s.pods.attestFrom(never)
	if err := s.setCopies(ctx, 1); err != nil {
		return err
	}
	return s.add(s.compareShares(ctx, 1, func() error { return s.pods.add(ctx, 1) }))
}

// window measures the processes for some time. At its beginning it calls event, unless that is nil.
func (s *sharedBench) window(
	ctx context.Context, name string, length time.Duration, event func() error,
) ([]figure, error) {
	logProgress("  " + name)
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return nil, err
	}
	before, err := s.pods.api.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	leaderBefore := processorTimeOf(leader.PID)
	proxiesBefore := processorTimeOf(s.pods.processIDs()...)
	if event != nil {
		if err := event(); err != nil {
			return nil, err
		}
	}
	var resident float64
	for time.Since(begin) < length {
		sample, err := residentMemory(leader.PID)
		if err := errors.Join(err, sleep.For(ctx, time.Second/4)); err != nil {
			return nil, err
		}
		resident = max(resident, sample)
	}
	ofCore := func(used time.Duration) float64 { return 100 * used.Seconds() / time.Since(begin).Seconds() }
	proxies := s.pods.processIDs()
	figures := []figure{
		{
			Name:  name + ": processor time of the leader",
			Unit:  "% of a core",
			Value: ofCore(processorTimeOf(leader.PID) - leaderBefore),
		},
		{Name: name + ": highest resident memory of the leader", Unit: "MiB", Value: resident},
		{
			Name: name + ": processor time of a proxy", Unit: "% of a core",
			Value: ofCore(processorTimeOf(proxies...)-proxiesBefore) / float64(len(proxies)),
		},
	}
	after, err := s.pods.api.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	// After an election, the figures above were partly measured on a follower.
	figures = append(figures, figure{
		Name:  name + ": elections",
		Unit:  "terms",
		Value: float64(after.Term - before.Term),
	})
	return append(figures, s.takeRequests(name)...), nil
}

// health returns the pool's state as the leader reports it, and the largest live heap of a node.
func (s *sharedBench) health(ctx context.Context) ([]figure, error) {
	pool, err := s.pool.Get(ctx)
	if err != nil {
		return nil, err
	}
	heap, err := s.cluster.liveHeap(ctx)
	if err != nil {
		return nil, err
	}
	working := slices.DeleteFunc(pool.Pods, func(p wire.PoolPod) bool { return !p.Working })
	return []figure{
		{Name: "after the join: working pods", Unit: "pods", Value: float64(len(working))},
		{Name: "after the join: keys that lack a copy", Unit: "keys", Value: float64(pool.KeysLackingCopies)},
		{Name: "after the join: largest live heap of a node", Unit: "MiB", Value: heap / (1 << 20)},
	}, nil
}

// compareShares measures how even the shares are, and how many keys get another pod when join adds
// a pod.
func (s *sharedBench) compareShares(ctx context.Context, copies int, join func() error) ([]figure, error) {
	before, err := s.pool.Assignments(ctx, wire.ConsistencyLinearizable)
	if err != nil {
		return nil, err
	}
	if err := join(); err != nil {
		return nil, err
	}
	after, err := s.pool.Assignments(ctx, wire.ConsistencyLinearizable)
	if err != nil {
		return nil, err
	}
	all := float64(copies * s.sharedKeys)
	farthest := 0.0
	had := map[[2]string]bool{}
	for _, share := range before.Assignments {
		farthest = max(farthest, math.Abs(float64(len(share.Keys)*len(before.Assignments))/all-1))
		for _, key := range share.Keys {
			had[[2]string{share.Pod, key}] = true
		}
	}
	moved := 0.0
	for _, share := range after.Assignments {
		for _, key := range share.Keys {
			if !had[[2]string{share.Pod, key}] {
				moved++
			}
		}
	}
	name := fmt.Sprintf("%s, copies %d: ", format.Plural(len(before.Assignments), "pod"), copies)
	return []figure{
		{Name: name + "largest difference of a share from the mean", Unit: "%", Value: 100 * farthest},
		{Name: name + "keys that move when a pod joins", Unit: "keys", Value: moved},
		{
			Name:  name + "the same, as a multiple of a mean share",
			Unit:  "times",
			Value: moved * float64(len(after.Assignments)) / all,
		},
	}, nil
}
