package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/cluster/test/chaos/ledger"
)

const (
	linkedNodes   = 3
	loopDiskBytes = 512 << 20
	blockPeriod   = 12 * time.Second
)

// linkedCluster is a cluster with signing pods, in which all traffic between nodes and from proxies
// passes through relays. The nodes run the released program with its default timeouts.
type linkedCluster struct {
	faults.Cluster
	validatorPods

	// disks is empty, or has one disk for each node.
	disks []*faults.LoopDisk
	// members has one client for each node. Each client talks only to its own node.
	members []*client.Client
	// cleanups undo the steps of start, last first.
	cleanups []func() error
}

type linkedSize struct {
	keys, pods int
	// loopDisks gives each node a file system of its own, which can be frozen.
	loopDisks bool
}

// start returns when all keys can sign. The caller must call stop, also after an error.
func (c *linkedCluster) start(ctx context.Context, b *bench, name string, size linkedSize) error {
	logProgress(fmt.Sprintf("  starting a cluster with %d keys", size.keys))
	k, err := local.StartKubernetes(ctx, b.kubernetes, filepath.Join(b.dir, name+"-kubernetes"))
	if err != nil {
		return err
	}
	c.cleanups = append(c.cleanups, func() error { return k.Close(ctx) })
	dir := filepath.Join(b.dir, name)
	program := filepath.Join(b.bin, "keysteward")
	c.Cluster, err = faults.Open(ctx, dir, program, linkedNodes)
	if err != nil {
		return err
	}
	if err := c.startNodes(ctx, dir, size.loopDisks, signingFlags(k)); err != nil {
		return err
	}
	api, err := c.connect(ctx)
	if err != nil {
		return err
	}
	defer api.Close()
	secrets, err := makeSecrets(size.keys)
	if err != nil {
		return err
	}
	if err := importFree(ctx, api, secrets); err != nil {
		return fmt.Errorf("import keys: %w", err)
	}
	c.validatorPods = validatorPods{
		keysteward: program, tokenDir: dir, signers: c.Nodes.Signers(), caFile: c.Nodes.CA(),
	}
	_, err = c.validatorPods.start(ctx, k, api, c.Nodes.Beacon(), size.keys, size.pods)
	return err
}

func (c *linkedCluster) startNodes(ctx context.Context, dir string, loopDisks bool, flags []string) error {
	if loopDisks {
		for i := range linkedNodes {
			disk, unmount, err := c.MountLoopDisk(ctx, i, loopDiskBytes)
			if err != nil {
				return err
			}
			c.disks = append(c.disks, disk)
			c.cleanups = append(c.cleanups, unmount)
		}
	}
	chain, err := devchain.Start(ctx, devchain.Config{
		Dir:     filepath.Join(dir, "chain"),
		RPCAddr: c.Nodes.ChainAddress(),
		Funded:  c.Nodes.FundedAddress(),
		Period:  blockPeriod,
	})
	if err != nil {
		return fmt.Errorf("start the chain: %w", err)
	}
	c.cleanups = append(c.cleanups, chain.Close)
	if err := c.RelaySigners(ctx); err != nil {
		return err
	}
	return c.Start(ctx, ledger.ChainOf(c.Nodes), append(flags, "--audit-file=")...)
}

// connect creates the clients of the members, and returns a client for the whole cluster.
func (c *linkedCluster) connect(ctx context.Context) (*client.Client, error) {
	config := client.Config{TokenFile: c.Nodes.AdminToken(), CAFile: c.Nodes.CA()}
	for _, server := range c.Nodes.APIs() {
		config.Servers = []string{server}
		member, err := client.New(config)
		if err != nil {
			return nil, fmt.Errorf("client: %w", err)
		}
		c.members = append(c.members, member)
	}
	config.Servers = c.Nodes.APIs()
	return awaitFeatureLevel(ctx, config)
}

func (c *linkedCluster) stop() error {
	c.stopProxies()
	for _, member := range c.members {
		member.Close()
	}
	err := c.Close()
	for _, cleanup := range slices.Backward(c.cleanups) {
		err = errors.Join(err, cleanup())
	}
	return err
}

// leadership is the index of the leader, and its term.
type leadership struct {
	leader int
	term   int64
}

// awaitStable waits until all nodes are ready and follow the same leader.
func (c *linkedCluster) awaitStable(ctx context.Context) (current leadership, err error) {
	err = poll(ctx, rejoinTimeout, func() bool {
		var agreed bool
		current, agreed = c.agreement(ctx)
		return agreed
	})
	if err != nil {
		return current, fmt.Errorf("wait until all nodes are ready and follow one leader: %w",
			errors.Join(err, c.Nodes.AwaitReady(ctx)))
	}
	return current, nil
}

func (c *linkedCluster) agreement(ctx context.Context) (_ leadership, agreed bool) {
	views := make([]leadership, len(c.members))
	for i, member := range c.members {
		readiness, err := member.Ready(ctx)
		if err != nil || !readiness.Ready {
			return leadership{}, false
		}
		status, err := member.Cluster(ctx)
		leader := slices.IndexFunc(status.Nodes, func(n wire.Node) bool { return n.ID == status.Leader })
		if err != nil || leader < 0 {
			return leadership{}, false
		}
		views[i] = leadership{leader: slices.Index(c.Nodes.APIs(), status.Nodes[leader].API), term: status.Term}
	}
	return views[0], views[0].leader >= 0 && len(slices.Compact(views)) == 1
}
