package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/local/devchain"
)

const (
	keysPerExample = 2
	// exampleTimeout is the timeout for allocating an example's keys. Their deposits take some
	// seconds.
	exampleTimeout = "3m"
)

// up starts the cluster and allocates the examples' keys.
func (l *launcher) up(ctx context.Context, count int) error {
	if err := l.saveSettings(count); err != nil {
		return err
	}
	type step struct {
		name string
		do   func(context.Context) error
	}
	steps := []step{
		{"accounts and tokens", l.openSecrets},
		{"chain", l.startChain},
	}
	if l.folder.saved.Heze {
		steps = append(steps, step{"simulated beacon node", l.startBeacon})
	}
	steps = append(steps, step{nodesStep(count), l.startNodes}, step{"seed", l.initSeed})
	for i := range l.options.Examples {
		pod, _ := l.config.examplePod(i)
		steps = append(steps, step{"pod " + pod, func(ctx context.Context) error { return l.allocate(ctx, i) }})
	}
	addValidatorSteps := func(prefix, pool string, count int) {
		for i := range count {
			name := fmt.Sprint(prefix, i)
			steps = append(steps, step{"validator " + name, func(ctx context.Context) error {
				return l.startValidator(ctx, name, pool)
			}})
		}
	}
	addValidatorSteps("signer-", "", l.options.Validators)
	if l.options.Shared > 0 {
		steps = append(steps, step{"shared pool " + examplePool, l.createPool})
		addValidatorSteps("shared-", examplePool, l.options.Shared)
	}
	if l.folder.saved.Heze {
		steps = append(steps, step{"validator indexes", l.awaitValidatorIndexes})
	}
	if l.options.Validators > 0 && !l.folder.isNew && !l.options.Once {
		steps = append(steps, step{"next attestations", l.awaitAttestations})
	}
	for _, step := range steps {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err := l.console.run(step.name, func() error { return step.do(ctx) }); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return l.show(ctx)
}

func nodesStep(count int) string {
	if count == 1 {
		return "1 node"
	}
	return fmt.Sprintf("%d nodes", count)
}

// saveSettings stores the number of nodes and their ports, and removes the cluster.json of an
// earlier run. It runs before anything else is written, so that the next start recognizes the
// folder.
func (l *launcher) saveSettings(count int) error {
	m := l.folder.saved
	m.Nodes = count
	m.Ports = l.config.ports
	m.TLS = m.TLS || l.options.TLS
	m.Heze = m.Heze || l.options.Heze
	if l.folder.isNew {
		m.FundingETH = l.options.initialETH()
	}
	if m.GenesisTime == 0 {
		m.GenesisTime = time.Now().Unix() - beaconChainAge
	}
	if err := l.folder.save(m); err != nil {
		return err
	}
	if err := os.RemoveAll(l.folder.pathTo(ClusterFileName)); err != nil {
		return fmt.Errorf("remove the old %s: %w", ClusterFileName, err)
	}
	return nil
}

func (l *launcher) openSecrets(context.Context) (err error) {
	cfg := l.config
	cfg.funding, err = openFunding(l.folder, "funding")
	if err != nil {
		return err
	}
	// Only a funding account with a limited balance needs a faucet.
	if l.folder.saved.FundingETH > 0 {
		cfg.faucet, err = openFunding(l.folder, faucetFolder)
		if err != nil {
			return err
		}
	}
	cfg.tokens, err = openTokens(l.folder)
	if err != nil {
		return err
	}
	if l.folder.saved.TLS {
		cfg.tls, err = openCertificates(l.folder, l.folder.saved.Nodes)
		if err != nil {
			return err
		}
	}
	cfg.KEK = l.folder.pathTo("kek")
	if _, err := readOrCreateFile(cfg.KEK, randomHex); err != nil {
		return fmt.Errorf("key-encryption key: %w", err)
	}
	return nil
}

func (l *launcher) startChain(ctx context.Context) error {
	chain, err := devchain.Start(ctx, devchain.Config{
		Dir:       l.folder.pathTo("chain"),
		RPCAddr:   loopbackAddress(l.config.ports.Chain),
		Funded:    l.config.funding.Address,
		FundedETH: l.folder.saved.FundingETH,
		Faucet:    l.config.faucet.Address,
		Logger:    slog.New(slog.NewTextHandler(l.console.lines(), &slog.HandlerOptions{Level: slog.LevelWarn})),

		PQContracts: true,
	})
	if errors.Is(err, devchain.ErrListen) {
		return fmt.Errorf("--%s: %w; %s", flagChainPort, err, otherPortAdvice)
	}
	if err != nil {
		return err
	}
	l.chain = chain
	l.config.chain = ClusterChain{
		RPC: chain.RPC(), ChainID: chain.ChainID(), DepositContract: chain.DepositContract().Hex(),
		ForkVersion: fmt.Sprintf("0x%x", devchain.ForkVersion), FundedAddress: l.config.funding.Address.Hex(),
	}
	return nil
}

func (l *launcher) startNodes(ctx context.Context) error {
	if err := l.nodes.start(ctx); err != nil {
		return err
	}
	if err := awaitReady(ctx, l.nodes); err != nil {
		return err
	}
	if _, err := awaitMembers(ctx, l.config); err != nil || l.folder.isNew {
		return err
	}
	return awaitReports(ctx, l.config)
}

// initSeed sets the seed of a new cluster. The mnemonic is stored before it is submitted, so that
// an interrupted start continues with the same one.
func (l *launcher) initSeed(ctx context.Context) error {
	installed, err := seedInstalled(ctx, l.config)
	if err != nil {
		return err
	}
	if !installed {
		mnemonic := []string{"--mnemonic-out", l.config.mnemonicPath(), "--yes"}
		if exists(l.config.mnemonicPath()) {
			mnemonic = []string{"--mnemonic-file", l.config.mnemonicPath(), "--yes"}
		}
		if err := l.runClientCommand(ctx, l.config.tokens.Admin, "init", mnemonic...); err != nil {
			return err
		}
	}
	return l.writeClusterFile(ctx)
}

// seedInstalled reports whether the cluster has a seed. It repeats the request until the leader
// answers.
func seedInstalled(ctx context.Context, cfg *clusterConfig) (bool, error) {
	c, err := cfg.newClient(cfg.tokens.Admin, cfg.apiURLs()...)
	if err != nil {
		return false, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var installed bool
	var lastErr error
	err = await.Poll(ctx, func() (bool, error) {
		status, err := c.Seed(ctx)
		installed = status.Installed
		lastErr = err
		return err == nil, nil
	})
	if err != nil {
		return false, errors.Join(err, lastErr)
	}
	return installed, nil
}

// allocate runs `keysteward allocate` for example pod i. It skips a pod that already has keystores,
// because the user may have released or retired those keys in the meantime.
func (l *launcher) allocate(ctx context.Context, i int) error {
	pod, out := l.config.examplePod(i)
	layout := keystore.Layouts()[i%len(keystore.Layouts())]
	if exists(out) {
		if keys, err := keystore.Check(out, layout); err == nil && len(keys) > 0 {
			return nil
		}
	}
	return l.runClientCommand(ctx, l.config.tokens.Operator, "allocate",
		"--pod", pod, "--keys", strconv.Itoa(keysPerExample), "--out", out,
		"--layout", string(layout), "--timeout", exampleTimeout)
}
