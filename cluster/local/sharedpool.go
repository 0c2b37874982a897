package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/google/uuid"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/signerproxy"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/duties"
)

// These constants describe the shared pool of the example validators.
const (
	examplePool     = "demo"
	examplePoolKeys = 6
)

// createPool creates the pool unless it exists, and waits for its keys.
func (l *launcher) createPool(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	admin, err := client.New(client.Config{
		Servers:   l.config.apiURLs(),
		TokenFile: l.config.tokens.Admin,
		CAFile:    l.config.tls.ca(),
	})
	if err != nil {
		return err
	}
	defer admin.Close()
	spec := wire.PoolSpec{
		Namespaces:        []string{defaultNamespace},
		Payer:             wire.PoolSpecPayerPayerCluster,
		WithdrawalAddress: l.config.withdrawalAddress(),
		Shared:            wire.PoolSharing{Copies: 2, Keys: examplePoolKeys},
	}
	var lastErr error
	// Errors are retried, because an upgraded cluster supports pools only once its members know
	// each other's versions.
	err = await.Poll(ctx, func() (bool, error) {
		var pool wire.Pool
		pool, lastErr = admin.Pool(examplePool).Get(ctx)
		if lastErr != nil {
			pool, lastErr = admin.Pool(examplePool).Put(ctx, spec)
		}
		return pool.CountedKeys > 0 && pool.Keys["generated"]+pool.Keys["depositing"] == 0, nil
	})
	if err != nil {
		return errors.Join(err, lastErr)
	}
	return nil
}

// runInPool simulates a pod of a shared pool: a signer proxy, and a validator client that polls the
// proxy for its keys. The pod leaves the pool when stop is canceled.
func runInPool(ctx, stop context.Context, dir, pool, name string, out io.Writer) error {
	cluster, err := ReadClusterFile(dir)
	if err != nil {
		return fmt.Errorf("%w: is the cluster running?", err)
	}
	proxy, err := signerproxy.New(signerproxy.Config{
		Client:    client.Config{Servers: cluster.Signers(), TokenFile: cluster.AdminTokenFile, CAFile: cluster.CAFile},
		Namespace: defaultNamespace, Pod: name, PodUID: uuid.NewSHA1(uuid.Nil, []byte(pool+"/"+name)).String(),
		Logger: slog.New(slog.NewTextHandler(out, nil)), Share: &signerproxy.ShareConfig{Pool: pool},
	})
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", loopbackAddress(0))
	if err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	go func() { end(proxy.Serve(stop, listener)) }()
	v := &exampleValidator{
		chain:           cluster.Beacon,
		out:             out,
		pollsKeys:       true,
		votesOnPayloads: cluster.Chain.BeaconAPI != "",
	}
	v.signer = duties.New([]string{"http://" + listener.Addr().String()}, "", "", nil)
	defer v.signer.Close()
	v.run(ctx)
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// Signers returns the URLs of all remote signers.
func (c ClusterFile) Signers() []string {
	urls := make([]string, len(c.Nodes))
	for i, n := range c.Nodes {
		urls[i] = n.Signer
	}
	return urls
}
