package server

import (
	"time"

	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// newLedger returns the ledger that remembers what was signed in the latest epochs, or nil if the
// chain's genesis time is unknown. The ledger is created before the node, so that it sees the log
// entries that the node replays at startup.
func (o *options) newLedger() *duty.Ledger {
	chain, err := o.deposits.beaconChain()
	if err != nil || chain == nil { // Invalid flags are reported where they are used.
		return nil
	}
	epoch := time.Duration(chain.SecondsPerSlot*chain.SlotsPerEpoch) * time.Second
	return duty.NewLedger(duty.Clock{Genesis: chain.GenesisTime, Epoch: epoch})
}
