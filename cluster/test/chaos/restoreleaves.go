package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/google/uuid"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/test/chaos/ledger"
	"github.com/keysteward/keysteward/cluster/test/internal/leafjudge"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	leafPool = "leaves"
	// leafStarts is how often a pod must start between two incidents.
	leafStarts = 4
)

var (
	// These keys last for 6,144 slots, of which 3,600 are over when the nodes start.
	leafKeySize  = leanxmss.Size{XMSS: 17, VRF: 13}
	leafPodNames = []string{"leaves-a", "leaves-b"}

	errNoLeaves = overdueError("a pod gets no post-quantum keystore")
)

// leafPod is a pod with a post-quantum keystore in a crash loop. Each start has an empty volume, and
// every other one is another pod's.
type leafPod struct {
	operator *client.Client
	repeat   func(ctx context.Context, name string, command func() error) error
	r        *mathrand.Rand
	built    *leanxmss.Built
	judge    leafjudge.Judge
	starts   atomic.Int64

	cancel  context.CancelFunc
	running sync.WaitGroup
}

// prepare imports a validator with a real pruned key.
func (p *leafPod) prepare(ctx context.Context, nodes *local.Nodes) error {
	chainID := ledger.ChainOf(nodes).ChainID
	secret, secretErr := validator.SecretKeyFromBytes(append(make([]byte, 30), 1, 0))
	seed, seedErr := leanxmss.AccountSeedFromBytes(bytes.Repeat([]byte(rand.Text()), 3)[:leanxmss.SeedLength])
	if err := errors.Join(secretErr, seedErr); err != nil {
		return err
	}
	var err error
	p.built, err = leanxmss.Build(ctx, seed, leafKeySize, leanxmss.Options{Workers: 1})
	if err != nil {
		return err
	}
	key, pubkey := p.built.Key, secret.PublicKey()
	signer, err := leanxmss.NewSigner(seed, key, p.built.XMSS)
	if err != nil {
		return err
	}
	proof, err := signer.ProvePossession(chainID, pubkey, 0)
	if err != nil {
		return err
	}
	files := pqfile.KeyFiles{ChainID: chainID, Key: key, Registration: &pqfile.Request{
		Pubkey: pubkey, PublicKey: key.PublicKey, VRFRoot: key.VRFRoot, Proof: proof,
	}}
	files.GenesisValidatorsRoot = common.HexToHash(nodes.Beacon().GenesisValidatorsRoot)
	files.History.PublicKey = key.PublicKey
	return p.repeat(ctx, "import of a post-quantum key", func() error {
		_, err := p.operator.Pool(leafPool).Put(ctx, wire.PoolSpec{
			Namespaces: []string{namespace}, Payer: wire.PoolSpecPayerPayerExternal,
			WithdrawalAddress: local.WithdrawalAddress,
		})
		if err := errors.Join(err, importAndConfirm(ctx, p.operator, leafPool, secret)); err != nil {
			return err
		}
		results, err := p.operator.ImportPQKeys(ctx, []client.MovedPQKey{{KeyFiles: files, Seed: seed}}, false)
		if err != nil || results[0].Refusal != "" {
			return errors.Join(err, fmt.Errorf("not imported: %+v", results))
		}
		return errors.Join(
			p.operator.PutPQCache(ctx, key, leanxmss.XMSS, p.built.XMSS.Bytes()),
			p.operator.PutPQCache(ctx, key, leanxmss.VRF, p.built.VRF.Bytes()),
			p.operator.PutPQTrees(ctx, pubkey, key, proof))
	})
}

func (p *leafPod) start(ctx context.Context) {
	ctx, p.cancel = context.WithCancel(ctx)
	p.running.Go(func() {
		for name, uid := leafPodNames[0], uuid.NewString(); ctx.Err() == nil; {
			err := p.runOnce(ctx, name, uid)
			if err != nil {
				_ = sleep.For(ctx, operatorGap)
			}
			if err != nil || p.r.IntN(2) == 0 {
				_ = releasePods(ctx, p.operator, leafPool) // The next failure repeats it.
				name, uid = leafPodNames[p.r.IntN(len(leafPodNames))], uuid.NewString()
			}
		}
	})
}

func (p *leafPod) stop() {
	if p.cancel != nil {
		p.cancel()
		p.running.Wait()
	}
}

// runOnce signs for up to three slots, as fast as the cluster's rules allow.
func (p *leafPod) runOnce(ctx context.Context, name, uid string) error {
	attempt, cancel := context.WithTimeout(ctx, 2*callTime)
	defer cancel()
	got, err := p.operator.AllocateKeys(attempt, client.AllocateOptions{
		Namespace: namespace, Pod: name, PodUID: uid, Keys: 1, Pool: leafPool,
		SlashingProtection: true, PostQuantum: true,
	}, nil)
	if err != nil {
		return err
	}
	defer got.Zero()
	if len(got.PostQuantum) != 1 {
		return fmt.Errorf("%w: %+v", errNoLeaves, got.Allocation.PostQuantumKeys)
	}
	key := got.PostQuantum[0]
	counter := leafjudge.Counter{Key: key.Key.PublicKey, Next: uint32(key.History.Used.End())} //nolint:gosec // pruned
	counter.Signer, err = leanxmss.NewSigner(key.Seed, key.Key, p.built.XMSS)
	if err != nil {
		return err
	}
	p.starts.Add(1)
	for slots := p.r.IntN(3); ; slots-- {
		for range 4 {
			p.judge.Sign(&counter)
		}
		if slots == 0 {
			return nil
		}
		if err := sleep.For(ctx, secondsPerSlot*time.Second); err != nil {
			return err
		}
	}
}

func (p *leafPod) awaitStarts(ctx context.Context) error {
	enough := p.starts.Load() + leafStarts
	return await.For(ctx, restoreStepTime, errNoLeaves, func() bool { return p.starts.Load() >= enough })
}

// finish leaves no allocation, because the ledger does not know the key.
func (p *leafPod) finish(ctx context.Context) error {
	p.stop()
	return p.repeat(ctx, "release of the post-quantum key", func() error {
		for _, name := range leafPodNames {
			status, err := p.operator.Allocation(ctx, namespace, name)
			if err == nil && status.Pending.ClusterID != "" {
				err = p.operator.Release(ctx, client.ReleaseOptions{Namespace: namespace, Pod: name})
			}
			if err != nil && !client.IsType(err, client.TypeNotFound) {
				return err
			}
		}
		return releasePods(ctx, p.operator, leafPool)
	})
}
