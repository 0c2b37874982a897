package main

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	keysPerSigner  = 1000 // of one validator client
	importsAtOnce  = 4
	confirmsAtOnce = 64
)

// secretBytes returns the i-th secret key, without the slow derivation from a seed.
func secretBytes(i int) []byte {
	//nolint:gosec // an index
	secret := sha256.Sum256(binary.BigEndian.AppendUint64([]byte("keysteward benchmark"), uint64(i)))
	// Keep the number below the group order.
	secret[0] &= 0x3f
	return secret[:]
}

func makeSecrets(n int) ([]*validator.SecretKey, error) {
	secrets := make([]*validator.SecretKey, n)
	for i := range secrets {
		var err error
		secrets[i], err = validator.SecretKeyFromBytes(secretBytes(i))
		if err != nil {
			return nil, fmt.Errorf("key %d: %w", i, err)
		}
	}
	return secrets, nil
}

// importFree imports keys and confirms that no other validator client uses them, so that pods can
// get them.
func importFree(ctx context.Context, c *client.Client, secrets []*validator.SecretKey) error {
	imports, importing := errgroup.WithContext(ctx)
	imports.SetLimit(importsAtOnce)
	for part := range slices.Chunk(secrets, keysPerSigner) {
		imports.Go(func() error {
			_, err := c.ImportKeys(importing, part, nil)
			return err
		})
	}
	if err := imports.Wait(); err != nil {
		return err
	}
	keys, err := c.AllKeys(ctx)
	if err != nil {
		return err
	}
	confirms, confirming := errgroup.WithContext(ctx)
	confirms.SetLimit(confirmsAtOnce)
	for pubkey, k := range keys {
		if k.State == wire.KeyStateResting {
			confirms.Go(func() error { return c.ConfirmStoppedWithoutDeposit(confirming, pubkey, k.Fence) })
		}
	}
	if err := confirms.Wait(); err != nil {
		return err
	}
	return poll(ctx, startTimeout, func() bool {
		page, err := c.KeyPage(ctx, wire.KeyStateResting, "")
		return err == nil && len(page.Keys) == 0
	})
}

// validatorKey is a key and the validator client that uses it.
type validatorKey struct {
	pubkey string
	proxy  string // HOST:PORT of the client's signer-proxy
}

// apiClient waits until all members support remote signing.
func (c *localCluster) apiClient(ctx context.Context) (*client.Client, error) {
	f, err := c.ReadFile()
	if err != nil {
		return nil, err
	}
	return awaitFeatureLevel(ctx, client.Config{Servers: f.Servers(), TokenFile: f.AdminTokenFile, CAFile: f.CAFile})
}

// awaitFeatureLevel returns a client once the cluster has raised its feature level. It does not
// wait for the newest level, because --bin may contain an earlier release.
func awaitFeatureLevel(ctx context.Context, config client.Config) (*client.Client, error) {
	config.UserAgent = "keysteward-bench"
	api, err := client.New(config)
	if err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	return api, poll(ctx, startTimeout, func() bool {
		status, err := api.Cluster(ctx)
		return err == nil && status.FeatureLevel >= fsm.PoolLevel
	})
}

// signaturesAlone computes BLS signatures on all cores.
func signaturesAlone(
	secrets []*validator.SecretKey, duration time.Duration, sign func(*validator.SecretKey, [32]byte),
) figure {
	latencies := make([][]time.Duration, runtime.GOMAXPROCS(0))
	begin := time.Now()
	var all sync.WaitGroup
	for i := range latencies {
		all.Go(func() {
			for n := 0; time.Since(begin) < duration; n++ {
				asked := time.Now()
				//nolint:gosec // another root each time
				sign(secrets[n%len(secrets)], [32]byte{byte(i), byte(n), byte(n >> 8)})
				latencies[i] = append(latencies[i], time.Since(asked))
			}
		})
	}
	all.Wait()
	return rate("", "per second", slices.Concat(latencies...), time.Since(begin))
}
