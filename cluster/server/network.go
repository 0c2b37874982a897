package server

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	networkCustom = "custom"
	presetMinimal = "minimal"
)

func (o *depositOptions) isMinimal() bool {
	looksMinimal := o.preset == "" && o.slotsPerEpoch == 8
	return o.preset == presetMinimal || looksMinimal
}

func (o *depositOptions) networkOf() (validator.Network, error) {
	custom := o.chainID != 0 || o.contract != "" || o.forkVersion != "" || o.confirmations != 0
	if o.network != networkCustom {
		if custom {
			return validator.Network{}, errors.New("--chain-id, --deposit-contract, --fork-version and --confirmations need --network custom")
		}
		n, err := validator.NetworkByName(o.network)
		if err != nil {
			return n, fmt.Errorf("--network: %w, or %s", err, networkCustom)
		}
		return n, nil
	}
	n := validator.Network{Name: networkCustom, ChainID: o.chainID}
	if o.chainID == 0 {
		return n, errors.New("--chain-id is required with --network custom")
	}
	version, err := hex.DecodeString(strings.TrimPrefix(o.forkVersion, "0x"))
	if err != nil || len(version) != len(n.ForkVersion) {
		return n, fmt.Errorf("--fork-version %q: expected 0x and 8 hex digits", o.forkVersion)
	}
	n.ForkVersion = [4]byte(version)
	n.DepositContract, err = validator.ParseAddress(o.contract)
	if err != nil {
		return n, fmt.Errorf("--deposit-contract: %w", err)
	}
	return n, nil
}

// identity returns what the flags say about the network, or nil if they say nothing. Invalid flags are reported where they are used.
func (o *depositOptions) identity() *fsmpb.Network {
	n := &fsmpb.Network{ChainId: o.chainID, GenesisTime: o.customGenesisTime()}
	if public, err := validator.NetworkByName(o.network); err == nil {
		n.ChainId = public.ChainID
	}
	if chain, err := o.beaconChain(); err == nil && chain != nil {
		n.GenesisValidatorsRoot = chain.GenesisValidatorsRoot[:]
	} else if n.GetChainId() == 0 {
		return nil
	}
	return n
}

// customGenesisTime returns 0 on a public network, whose genesis never changes, and if the time is unknown.
func (o *depositOptions) customGenesisTime() uint64 {
	if o.network != networkCustom {
		return 0
	}
	return uint64(max(0, o.genesisTime))
}

// beaconChain returns the chain parameters that slashing protection needs, or nil if the flags do not define them.
func (o *depositOptions) beaconChain() (*validators.Chain, error) {
	c := &validators.Chain{SecondsPerSlot: o.secondsPerSlot, SlotsPerEpoch: o.slotsPerEpoch}
	if c.SecondsPerSlot < 1 || c.SlotsPerEpoch < 1 {
		return nil, fmt.Errorf("--seconds-per-slot %d, --slots-per-epoch %d: at least 1", c.SecondsPerSlot, c.SlotsPerEpoch)
	}
	if o.preset != "" && o.preset != "mainnet" && o.preset != presetMinimal {
		return nil, fmt.Errorf("--preset %q: expected mainnet, which has the sizes of Gnosis Chain too, or minimal", o.preset)
	}
	if o.network == "" || o.network == networkCustom {
		if o.genesisTime == 0 && o.genesisRoot == "" {
			return nil, nil
		}
		root, err := hex.DecodeString(strings.TrimPrefix(o.genesisRoot, "0x"))
		if err != nil || len(root) != len(c.GenesisValidatorsRoot) || o.genesisTime < 1 {
			return nil, fmt.Errorf("--genesis-time %d, --genesis-validators-root %q: expected Unix seconds, and 0x with 64 hex digits",
				o.genesisTime, o.genesisRoot)
		}
		c.GenesisTime = time.Unix(o.genesisTime, 0)
		c.GenesisValidatorsRoot = [32]byte(root)
		return c, nil
	}
	if o.genesisTime != 0 || o.genesisRoot != "" || o.secondsPerSlot != 12 || o.slotsPerEpoch != 32 || o.preset != "" {
		return nil, errors.New("--genesis-time, --genesis-validators-root, --seconds-per-slot, " +
			"--preset and --slots-per-epoch need --network custom")
	}
	n, err := validator.NetworkByName(o.network)
	if err != nil {
		return nil, fmt.Errorf("--network: %w, or %s", err, networkCustom)
	}
	c.GenesisTime = time.Unix(int64(n.GenesisTime), 0) //nolint:gosec // a constant
	c.GenesisValidatorsRoot = n.GenesisValidatorsRoot
	c.CapellaForkVersion = n.CapellaForkVersion
	return c, nil
}
