package local

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/ethereum/go-ethereum/ethclient"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/local/devbeacon"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const flagHeze = "heze"

// beaconHeaderTimeout limits how long the simulated beacon node waits for a request.
const beaconHeaderTimeout = 10 * time.Second

// checkHeze refuses to add the simulation to an existing cluster, whose validators have a
// withdrawal address from which nobody can send a request.
func (l *launcher) checkHeze() error {
	if !l.options.Heze || l.folder.isNew || l.folder.saved.Heze {
		return nil
	}
	return fmt.Errorf("%w: --%s: the cluster in %s was created without it: use another --dir",
		ErrUsage, flagHeze, l.folder.path)
}

// startBeacon serves the simulated beacon node on a free port, until l.stopBeacon is called.
func (l *launcher) startBeacon(ctx context.Context) error {
	contract, exists := l.chain.PQContract()
	if !exists {
		return errors.New("the chain lacks the contract for post-quantum keys: use another --dir")
	}
	execution, err := ethclient.DialContext(ctx, l.chain.RPC())
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", loopbackAddress(0))
	if err != nil {
		execution.Close()
		return err
	}
	node := devbeacon.New(devbeacon.Config{
		Execution: execution, PQContract: contract, Clock: l.config.beacon(), Now: time.Now,
		Network: validator.Network{
			ChainID: l.chain.ChainID(), DepositContract: l.chain.DepositContract(), ForkVersion: devchain.ForkVersion,
		},
	})
	server := &http.Server{Handler: node.Handler(), ReadHeaderTimeout: beaconHeaderTimeout}
	go func() { _ = server.Serve(listener) }()
	l.stopBeacon = func() error {
		defer execution.Close()
		return server.Close()
	}
	l.config.chain.BeaconAPI = "http://" + listener.Addr().String()
	l.config.chain.PQContract = contract.Hex()
	return nil
}

// awaitValidatorIndexes waits until the cluster has seen the validator of each key in use, because a
// plan leaves out any other. A key that stays unseen does not fail the start.
func (l *launcher) awaitValidatorIndexes(ctx context.Context) error {
	const patience = 2 * time.Minute
	c, err := l.config.newClient(l.config.tokens.Viewer, l.config.apiURLs()...)
	if err != nil {
		return err
	}
	defer c.Close()
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = await.Poll(limited, func() (bool, error) {
		for k, err := range c.Keys(limited, "") {
			isInUse := k.State == wire.KeyStateHeld || k.State == wire.KeyStateShared
			if err != nil || (isInUse && k.ValidatorIndex == nil) {
				return false, nil // After an error, the next attempt may find a leader.
			}
		}
		return true, nil
	})
	if err != nil && ctx.Err() == nil {
		l.console.printf("  Some keys may still lack their validator index: see keysteward keys list\n")
	}
	return context.Cause(ctx)
}

// withdrawalAddress is the funding account's with --heze, so that the cluster sends the requests.
func (cfg *clusterConfig) withdrawalAddress() string {
	if cfg.chain.BeaconAPI != "" {
		return cfg.funding.Address.Hex()
	}
	return WithdrawalAddress
}

func (cfg *clusterConfig) hezeArgs() []string {
	if cfg.chain.BeaconAPI == "" {
		return nil
	}
	return []string{"--beacon-api", cfg.chain.BeaconAPI, "--pq-contract", cfg.chain.PQContract, "--index-all-deposits"}
}
