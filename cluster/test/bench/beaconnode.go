package main

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/params"

	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	beaconSlot = 12 * time.Second
	// beaconEpochs is the age of the simulated chain. Its validators are old enough to exit.
	beaconEpochs = 400
)

// outsideTest is what beacontest needs of a test.
type outsideTest struct{ testing.TB }

func (outsideTest) Helper() {}

func (outsideTest) Errorf(format string, args ...any) { logProgress(fmt.Sprintf(format, args...)) }

// withBeacon calls measure with a new cluster that has a simulated beacon node.
func (b *bench) withBeacon(ctx context.Context, dir, size string, measure func(*keyTimer)) error {
	genesis := time.Now().Add(-beaconEpochs * slotsPerEpoch * beaconSlot)
	n := newBeaconNode(genesis)
	server := httptest.NewServer(n)
	defer server.Close()
	c, err := startCluster(ctx, b.bin, dir,
		"--beacon-api="+server.URL,
		"--genesis-time="+strconv.FormatInt(genesis.Unix(), 10),
		"--genesis-validators-root="+common.Hash(n.Network.GenesisValidatorsRoot).Hex(),
		fmt.Sprintf("--seconds-per-slot=%.0f", beaconSlot.Seconds()),
		fmt.Sprintf("--slots-per-epoch=%d", slotsPerEpoch))
	if err != nil {
		return err
	}
	defer c.Stop()
	t := &keyTimer{commandTimer: commandTimer{localCluster: c, bench: b, size: size}, beacon: n}
	measure(t)
	return t.err
}

func newBeaconNode(genesis time.Time) *beacontest.Node {
	n := beacontest.New(outsideTest{}, validator.Network{
		ChainID:               devchain.DefaultChainID,
		DepositContract:       params.HoodiChainConfig.DepositContractAddress,
		ForkVersion:           devchain.ForkVersion,
		GenesisValidatorsRoot: [32]byte{0xbe},
	})
	n.GenesisTime = genesis.Unix()
	n.Spec = map[string]any{
		"SECONDS_PER_SLOT":                    fmt.Sprintf("%.0f", beaconSlot.Seconds()),
		"CAPELLA_FORK_EPOCH":                  "0",
		"CAPELLA_FORK_VERSION":                "0x40000038",
		"ELECTRA_FORK_EPOCH":                  "0",
		"ELECTRA_FORK_VERSION":                "0x60000038",
		"SHARD_COMMITTEE_PERIOD":              "256",
		"MAX_SEED_LOOKAHEAD":                  "4",
		"MIN_VALIDATOR_WITHDRAWABILITY_DELAY": "256",
		"EPOCHS_PER_SYNC_COMMITTEE_PERIOD":    "256",
	}
	n.Before = func() {
		n.HeadSlot = uint64(time.Since(genesis) / beaconSlot) //nolint:gosec // positive
		n.FinalizedEpoch = n.HeadSlot/slotsPerEpoch - 2
	}
	// Checking the rules and the answers would take longer than the commands.
	n.IgnoreRules = true
	n.Spoil = func(_, body string) string { return body }
	return n
}
