package server

import (
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	flagMaxDeposits = "max-deposits-per-day"
	flagMaxExits    = "max-exits-per-day"
	// These limits apply on mainnet unless their flags are given.
	mainnetDepositsPerDay = 10
	mainnetExitsPerDay    = 10
)

// exitOptions is the flag for the daily limit of exits.
type exitOptions struct {
	flag      *pflag.Flag
	maxPerDay uint32
}

func (o *exitOptions) bind(f *pflag.FlagSet) {
	f.Uint32Var(&o.maxPerDay, flagMaxExits, 0,
		"maximum number of validators per pool whose exits are signed, submitted or requested within 24 hours of "+
			"cluster time, by admins too; further exits are refused; an explicit 0 means no limit "+
			"(default: 10 on mainnet, only for callers other than admins; no limit elsewhere)")
	o.flag = f.Lookup(flagMaxExits)
}

func (o *options) exitLimit() fsm.DailyExitLimit {
	if o.exits.flag.Changed || !o.deposits.hasMainnetGenesis() {
		return fsm.DailyExitLimit{Most: o.exits.maxPerDay}
	}
	return fsm.DailyExitLimit{Most: mainnetExitsPerDay, ExemptsAdmins: true}
}

// depositLimit returns the maximum number of deposits within 24 hours, or 0 if there is none.
func (o *depositOptions) depositLimit() int {
	if o.flags.Changed(flagMaxDeposits) || !o.hasMainnetGenesis() {
		return o.maxPerDay
	}
	return mainnetDepositsPerDay
}

// hasMainnetGenesis also recognizes a custom network with mainnet's genesis, because the exits that
// are signed there are valid on mainnet.
func (o *depositOptions) hasMainnetGenesis() bool {
	chain, err := o.beaconChain()
	if err != nil || chain == nil {
		return false
	}
	mainnet, err := validator.NetworkByName("mainnet")
	return err == nil && chain.GenesisValidatorsRoot == mainnet.GenesisValidatorsRoot
}
