package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// slotDuties is the number of attestations that 20,000 validators owe in a slot.
	slotDuties     = 625
	signingWorkers = 64
	signingPods    = 20
	secondsPerSlot = 3 // shorter than usual: each key attests once per epoch
	slotsPerEpoch  = 32
)

// signingBench measures the remote signer.
type signingBench struct {
	*bench
	*validatorPods

	cluster *localCluster
	api     *client.Client
}

// measureSigning measures the path that users have: TLS, a signer-proxy for each pod, and pod
// tokens. A signer that uses PostgreSQL gets the same load, directly and without authentication.
func measureSigning(ctx context.Context, b *bench) error {
	// With more keys, the duties are not measured: the shortened slots would need more processors
	// than the real load that they simulate.
	if b.signingKeys <= slotDuties*slotsPerEpoch {
		if err := measureDuties(ctx, b); err != nil {
			return err
		}
	}
	return withShortEpochs(ctx, b, "rates", b.duration, func(s *shortEpochs) error { return s.compareRates(ctx) })
}

// measureDuties measures how long the duties of an epoch take, also when nodes are killed.
func measureDuties(ctx context.Context, b *bench) (err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	k, err := local.StartKubernetes(ctx, b.kubernetes, filepath.Join(b.dir, "signing-kubernetes"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, k.Close(ctx)) }()
	c, err := startClusterWith(ctx, b.bin, filepath.Join(b.dir, "signing"), true, signingFlags(k)...)
	if err != nil {
		return err
	}
	defer c.Stop()
	s := &signingBench{bench: b, cluster: c}
	secrets, err := makeSecrets(b.signingKeys)
	if err != nil {
		return err
	}
	s.api, err = c.apiClient(ctx)
	if err != nil {
		return err
	}
	defer s.api.Close()
	if err := b.add(s.prepare(ctx, k, secrets)); err != nil {
		return err
	}
	logProgress("  an epoch")
	b.figures = append(b.figures, s.votes.measureEpoch(ctx, "Keysteward", &s.conns)...)
	for _, measure := range []func(context.Context) ([]figure, error){s.nextBurst, s.failovers, s.coldStarts} {
		if err := b.add(measure(ctx)); err != nil {
			return err
		}
	}
	logProgress("  an epoch with PostgreSQL")
	peer, err := startPostgresSigner(ctx, b, b.signingKeys)
	if err != nil {
		return err
	}
	defer peer.stop()
	return b.add(s.votes.measureEpoch(ctx, "with PostgreSQL", &signerConns{fixedAddress: peer.address}), nil)
}

// signingFlags returns the flags of nodes that sign for the pods of this Kubernetes cluster.
func signingFlags(k *local.Kubernetes) []string {
	return []string{
		"--kubernetes=" + k.KubeconfigFile(), "--pods=*/*", fmt.Sprintf("--max-keys-per-pod=%d", fsm.MaxKeysPerPod),
		fmt.Sprintf("--seconds-per-slot=%d", secondsPerSlot), fmt.Sprintf("--slots-per-epoch=%d", slotsPerEpoch),
	}
}

// prepare imports keys and gives them to pods, and measures their first signatures.
func (s *signingBench) prepare(
	ctx context.Context, k *local.Kubernetes, secrets []*validator.SecretKey,
) ([]figure, error) {
	logProgress(fmt.Sprintf("  importing %d keys", s.signingKeys))
	if err := importFree(ctx, s.api, secrets); err != nil {
		return nil, fmt.Errorf("import keys: %w", err)
	}
	f, err := s.cluster.ReadFile()
	if err != nil {
		return nil, err
	}
	s.validatorPods = &validatorPods{
		keysteward: filepath.Join(s.bin, "keysteward"),
		tokenDir:   s.dir,
		signers:    f.Signers(),
		caFile:     f.CAFile,
	}
	first, err := s.start(ctx, k, s.api, f.Beacon, s.signingKeys, signingPods)
	if err != nil {
		return nil, err
	}
	first.Name = "first signatures of keys"
	return []figure{first}, nil
}

// failovers kills the leader while attestations are due. Right after the kill it asks for a block,
// and for an allocation.
func (s *signingBench) failovers(ctx context.Context) ([]figure, error) {
	var blocks, writes, votes []time.Duration
	var missed int
	for range s.bench.failovers {
		if err := poll(ctx, rejoinTimeout, func() bool { return s.cluster.caughtUp(ctx) }); err != nil {
			return nil, fmt.Errorf("not all nodes are caught up: %w", err)
		}
		time.Sleep(time.Second) // a restarted node is still loading secrets
		leader, err := s.cluster.leader(ctx)
		if err != nil {
			return nil, err
		}
		list, err := s.votes.take(ctx, slotDuties)
		if err != nil {
			return nil, err
		}
		var all errgroup.Group
		all.Go(func() error {
			latencies, late, _ := s.conns.attest(ctx, spreadDueTimes(list, time.Second))
			missed += late
			votes = append(votes, slices.Max(latencies))
			return nil
		})
		time.Sleep(time.Second / 2)
		killed := time.Now()
		if err := syscall.Kill(leader.PID, syscall.SIGKILL); err != nil {
			return nil, fmt.Errorf("kill the leader: %w", err)
		}
		all.Go(func() error {
			defer func() { blocks = append(blocks, time.Since(killed)) }()
			return s.conns.sign(ctx, duty{
				validatorKey: list[0].validatorKey,
				message:      s.votes.chain.Block(s.votes.slot, 0),
			})
		})
		all.Go(func() error {
			defer func() { writes = append(writes, time.Since(killed)) }()
			_, _, err := s.api.Allocate(ctx, s.request, 0)
			return err
		})
		if err := errors.Join(all.Wait(), s.cluster.RestartStopped()); err != nil {
			return nil, fmt.Errorf("after the leader was killed: %w", err)
		}
	}
	const name = "kill -9 of the leader to "
	return []figure{
		median(name+"the next block, median", blocks), extreme(name+"the next block, slowest", blocks, 1),
		median(name+"the next write, median", writes), extreme(name+"the next write, slowest", writes, 1),
		extreme("the slowest attestation meanwhile", votes, 1),
		{
			Name:  "attestations without a signature meanwhile",
			Unit:  "attestations",
			Value: float64(missed),
			Runs:  s.bench.failovers,
		},
	}, nil
}

// coldStarts kills all nodes, and measures the time from the next election until the duties of a
// slot are signed.
func (s *signingBench) coldStarts(ctx context.Context) ([]figure, error) {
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
		latencies, missed, err := s.conns.attest(ctx, list)
		if missed > 0 {
			return nil, fmt.Errorf("after a start: %d of %d not signed: %w", missed, slotDuties, err)
		}
		took = append(took, slices.Max(latencies))
	}
	return []figure{
		median(fmt.Sprintf("kill -9 of all nodes: from the election until %d attestations are signed, median",
			slotDuties), took),
		extreme(fmt.Sprintf("kill -9 of all nodes: from the election until %d attestations are signed, slowest",
			slotDuties), took, 1),
	}, nil
}

// restartAll kills all nodes at once and starts them again.
func (c *localCluster) restartAll(ctx context.Context) error {
	before, err := c.ReadFile()
	if err != nil {
		return err
	}
	for _, n := range before.Nodes {
		if err := syscall.Kill(n.PID, syscall.SIGKILL); err != nil {
			return fmt.Errorf("kill a node: %w", err)
		}
	}
	return poll(ctx, startTimeout, func() bool {
		_ = c.RestartStopped()
		current, err := c.ReadFile()
		if err != nil {
			return false
		}
		for i, n := range current.Nodes {
			if n.PID == before.Nodes[i].PID {
				return false
			}
		}
		return true
	})
}

func (s *signingBench) elected(ctx context.Context) bool {
	f, err := s.cluster.ReadFile()
	if err != nil {
		return false
	}
	for _, n := range f.Nodes {
		var status wire.Cluster
		code, err := s.cluster.call(ctx, http.MethodGet, n.API+"/v1/cluster", nil, &status)
		if err == nil && code == http.StatusOK && status.Leader != "" {
			return true
		}
	}
	return false
}
