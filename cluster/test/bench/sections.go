package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

// bench is one run: its options, and its figures so far.
type bench struct {
	options
	// dir is the folder of the section that is being measured.
	dir     string
	figures []figure
	// leftOut names the measurements that this machine cannot make, each with the reason.
	leftOut []string
	// hadProblems is set after failed requests or needless elections. The run's logs are then kept,
	// even if it ends without an error.
	hadProblems bool
}

// section is a group of measurements that --only can select.
type section struct {
	name     string
	describe func(options) string
	measure  func(context.Context, *bench) error
}

var errSection = errors.New("unknown section")

// onlyIfNamed has the sections that do not run by default, because they start a hundred processes.
var onlyIfNamed = []string{"shared", "shared-start"}

// sections are measured in this order.
var sections = []section{
	{"etcd", fixedText("etcd and a cluster, alternating: writes, reads, kill -9 of the leader"), compareWithEtcd},
	{"million", func(o options) string {
		return fmt.Sprintf("%d keys: memory, snapshot under load, restart", o.keys)
	}, measureLargeState},
	{
		"restarts",
		fixedText("restarts with 10,000 and 100,000 keys: after their import, and just before a snapshot"),
		measureRestarts,
	},
	{"signing", func(o options) string {
		return fmt.Sprintf("the remote signer with %d keys, beside one that uses PostgreSQL", o.signingKeys)
	}, measureSigning},
	{"sites", func(o options) string {
		return fmt.Sprintf("three sites with a round trip of %s and %d keys: an epoch, and a lost site",
			siteRoundTrip, o.signingKeys)
	}, measureSites},
	{"overload", fixedText("twice the attestations that the cluster can sign"), measureOverload},
	{"shared-start", func(o options) string {
		return fmt.Sprintf("%d pods with %d keys start together, beside a busy core", o.sharedPods, o.sharedKeys)
	}, measureSharedStart},
	{"shared", func(o options) string {
		return fmt.Sprintf("a shared pool with %d keys on %d pods: at rest, a pod joins, the leader is killed",
			o.sharedKeys, o.sharedPods)
	}, measureSharedPool},
	{"deposits", func(o options) string {
		return fmt.Sprintf("depositing %d keys, with and without a cluster", o.poolKeys)
	}, measureDeposits},
	{
		"keystores",
		fixedText("keysteward allocate of 64 and 1,000 keys, beside a key derivation for each keystore"),
		measureKeystores,
	},
	{"loading", func(o options) string {
		return fmt.Sprintf("from the request until Lodestar has loaded %d keystores, with and without --kdf fast",
			o.loadedKeys)
	}, measureLoading},
	{"import", func(o options) string {
		return fmt.Sprintf("importing %d keystores (after creating them)", o.imported)
	}, func(ctx context.Context, b *bench) error {
		return b.withCluster(ctx, func(c *localCluster) ([]figure, error) { return c.measureImport(ctx, b.imported) })
	}},
	{
		"post-quantum",
		fixedText("post-quantum keys, signatures and VRF trees, beside the official library"),
		measurePostQuantum,
	},
	{"commands", func(o options) string {
		return "commands for lists of keys, lookups and deposit data, each beside a floor; keys: " + o.commandKeys
	}, measureCommands},
	{"stake-commands", func(o options) string {
		return fmt.Sprintf("deposits verify and stake changes with %d keys", o.poolKeys)
	}, measureStakeCommands},
	{"cloud-commands", fixedText(fmt.Sprintf("commands for %d clouds", cloudsPerServer)), measureCloudCommands},
	{"clouds", func(o options) string {
		return fmt.Sprintf("certificates of one cloud, and of %d concurrently", o.clouds)
	}, func(ctx context.Context, b *bench) error {
		return b.withCluster(ctx, func(c *localCluster) ([]figure, error) { return c.measureClouds(ctx, b.options) })
	}},
	{"many-clouds", func(o options) string {
		return fmt.Sprintf("%d clouds in each of %d API servers: withdrawal, drift, termination, cost at rest",
			cloudsPerServer, o.apiServers)
	}, measureManyClouds},
	{"failover", fixedText("kill -9 of the leader"), func(ctx context.Context, b *bench) error {
		return b.withPool(ctx, func(c *localCluster) ([]figure, error) { return c.measureFailover(ctx, b.failovers) })
	}},
	{"hanging-disk", fixedText("the leader's disk hangs"), measureHangingDisk},
	{"lost-machine", fixedText("the leader's machine is lost"), measureLostNode},
}

func logProgress(text string) { fmt.Fprintln(os.Stderr, "bench:", text) }

func fixedText(text string) func(options) string { return func(options) string { return text } }

// sectionNames lists all sections for help and errors.
func sectionNames() string {
	names := make([]string, len(sections))
	for i, s := range sections {
		names[i] = s.name
	}
	return strings.Join(names, ", ")
}

// selectedSections returns the sections in --only, or all but [onlyIfNamed].
func (o options) selectedSections() ([]section, error) {
	if o.only == "all" {
		return sections, nil
	}
	if o.only == "" {
		return slices.DeleteFunc(slices.Clone(sections), func(s section) bool {
			return slices.Contains(onlyIfNamed, s.name)
		}), nil
	}
	names := strings.Split(o.only, ",")
	for _, name := range names {
		if !slices.ContainsFunc(sections, func(s section) bool { return s.name == name }) {
			return nil, fmt.Errorf("--only: %w %q: must be one of %s", errSection, name, sectionNames())
		}
	}
	return slices.DeleteFunc(slices.Clone(sections), func(s section) bool {
		return !slices.Contains(names, s.name)
	}), nil
}

func (b *bench) add(figures []figure, err error) error {
	b.figures = append(b.figures, figures...)
	return err
}

// measureAll gives each section an empty folder under root. Sections share no cluster, so their
// figures do not depend on which others ran, and a section that fails does not end the run.
func (b *bench) measureAll(ctx context.Context, root string, chosen []section) error {
	var failures []error
	for _, s := range chosen {
		if err := ctx.Err(); err != nil {
			return errors.Join(append(failures, err)...)
		}
		logProgress(s.describe(b.options))
		b.dir = filepath.Join(root, s.name)
		err := os.Mkdir(b.dir, 0o700)
		if err == nil {
			err = s.measure(ctx, b)
		}
		if err != nil {
			logProgress("  failed: " + err.Error())
			failures = append(failures, fmt.Errorf("%s: %w", s.name, err))
		}
	}
	return errors.Join(failures...)
}

// withCluster calls measure with a new cluster.
func (b *bench) withCluster(ctx context.Context, measure func(*localCluster) ([]figure, error)) error {
	c, err := startCluster(ctx, b.bin, filepath.Join(b.dir, "cluster"))
	if err != nil {
		return err
	}
	defer c.Stop()
	return b.add(measure(c))
}

// withPool is withCluster with free keys.
func (b *bench) withPool(ctx context.Context, measure func(*localCluster) ([]figure, error)) error {
	return b.withCluster(ctx, func(c *localCluster) ([]figure, error) {
		if _, err := c.fillPool(ctx, b.poolKeys); err != nil {
			return nil, err
		}
		return measure(c)
	})
}

// withLinked calls measure with a new cluster into which failures can be injected.
func (b *bench) withLinked(ctx context.Context, measure func(*linkedCluster) ([]figure, error)) (err error) {
	c := &linkedCluster{}
	defer func() { err = errors.Join(err, c.stop()) }()
	size := linkedSize{
		keys:      min(b.signingKeys, failureKeys),
		pods:      linkedNodes,
		loopDisks: faults.CheckLoopDisks() == nil,
	}
	if err := c.start(ctx, b, "failures", size); err != nil {
		return err
	}
	if err := c.beginHistories(ctx); err != nil {
		return err
	}
	return b.add(measure(c))
}

func measureDeposits(ctx context.Context, b *bench) error {
	return b.withCluster(ctx, func(c *localCluster) ([]figure, error) {
		ours, err := c.fillPool(ctx, b.poolKeys)
		if err != nil {
			return nil, err
		}
		direct, err := c.measureDirect(ctx, b.poolKeys)
		if err != nil {
			return nil, err
		}
		both := slices.Concat(ours, direct)
		return append(both, directRatio(both)), nil
	})
}
