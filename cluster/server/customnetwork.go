package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/outside"
)

const networkTimeout = 5 * time.Second

// learnNetwork asks the beacon node for the parameters of a custom network, unless the data folder already has matching
// parameters. It fills in the flags that were not given, and fails if a given flag differs from the answer.
func (o *options) learnNetwork(ctx context.Context) error {
	d := &o.deposits
	if o.beaconAPI == "" || d.network != networkCustom {
		return nil
	}
	if stored := readNetworkCache(o.node.dataDir); stored != nil && d.compareNetwork(stored.values) == nil {
		return d.setNetwork(stored.values)
	}
	services, err := o.openBeaconNodes(nil)
	if err != nil {
		return err
	}
	p, err := askBeaconNodes(ctx, services, o.beaconAPI.urls())
	switch {
	case errors.Is(err, beacon.ErrConfig):
		return cli.UsageError(fmt.Errorf("--beacon-api: %w", err))
	case err != nil && o.needsNetworkParameters():
		return fmt.Errorf("cannot read the parameters of the custom network from a beacon node: %w", err)
	case err != nil:
		return nil //nolint:nilerr // The flags already describe the network.
	}
	d.learned = map[string]string{
		"chain-id": p.ChainID, "deposit-contract": p.DepositContract, "fork-version": p.GenesisForkVersion,
		"genesis-time": p.GenesisTime, "genesis-validators-root": p.GenesisValidatorsRoot,
		"seconds-per-slot": p.SecondsPerSlot, "slots-per-epoch": p.SlotsPerEpoch,
		"preset": map[string]string{"64": "mainnet", "4": presetMinimal}[p.MaxCommitteesPerSlot],
	}
	maps.DeleteFunc(d.learned, func(_, value string) bool { return value == "" })
	if err := d.compareNetwork(d.learned); err != nil {
		return err
	}
	if err := d.setNetwork(d.learned); err != nil {
		return err
	}
	if o.needsNetworkParameters() {
		return errors.New("the beacon node does not name all parameters of the custom network: check --beacon-api, or give them as flags")
	}
	return nil
}

// needsNetworkParameters reports whether the node cannot start with the given flags alone.
func (o *options) needsNetworkParameters() bool {
	d := &o.deposits
	hasIdentity := d.chainID != 0 && d.forkVersion != "" && d.contract != ""
	hasGenesis := d.genesisTime != 0 && d.genesisRoot != ""
	needsGenesis := o.signer.addr != "" || d.genesisTime != 0 || d.genesisRoot != ""
	return !hasIdentity || (needsGenesis && !hasGenesis)
}

// askBeaconNodes returns the answer that most beacon nodes give, so that one odd node does not decide. In a tie, the first wins.
func askBeaconNodes(ctx context.Context, services *outside.Services, urls []string) (best beacon.Parameters, err error) {
	answers := make([]beacon.Parameters, len(urls))
	failures := make([]error, len(urls))
	var asking sync.WaitGroup
	for i, url := range urls {
		asking.Go(func() {
			answers[i], failures[i] = beacon.AskParameters(ctx, beacon.Config{URL: url, Services: services, Timeout: networkTimeout})
		})
	}
	asking.Wait()
	votes := make(map[beacon.Parameters]int)
	for i, p := range answers {
		if failures[i] == nil {
			votes[p]++
		}
	}
	if len(votes) == 0 {
		return best, errors.Join(failures...)
	}
	return slices.MaxFunc(answers, func(a, b beacon.Parameters) int { return votes[a] - votes[b] }), nil
}

func (o *depositOptions) compareNetwork(answers map[string]string) (err error) {
	plain := func(value string) string { return strings.TrimPrefix(strings.ToLower(value), "0x") }
	for _, name := range slices.Sorted(maps.Keys(answers)) {
		if f := o.flags.Lookup(name); f != nil && f.Changed && plain(f.Value.String()) != plain(answers[name]) {
			err = errors.Join(err, fmt.Errorf("--%s is %s, but the beacon node answers %q: omit the flag, or correct it or --beacon-api",
				name, f.Value, answers[name]))
		}
	}
	return err
}

func (o *depositOptions) setNetwork(answers map[string]string) error {
	for name, value := range answers {
		if f := o.flags.Lookup(name); f != nil && !f.Changed {
			if err := f.Value.Set(value); err != nil {
				return fmt.Errorf("the beacon node's value %q for --%s is not supported: %w", value, name, err)
			}
		}
	}
	return nil
}

// storeNetwork writes the network parameters to the data folder if they were just fetched from the beacon node. The data
// folder must be open.
func (o *depositOptions) storeNetwork(dataDir string) error {
	if o.learned == nil {
		return nil
	}
	return (&networkCache{dataDir, o.learned}).write()
}
