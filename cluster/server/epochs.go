package server

import (
	"time"

	"github.com/keysteward/keysteward/node/ethereum/epochs"
)

// newLedger returns the memory of signed epochs, or nil if the chain's clock is unknown. It is
// created before the node, so that it sees the log that is replayed at the start.
func (o *options) newLedger() *epochs.Ledger {
	chain, err := o.deposits.beaconChain()
	if err != nil || chain == nil { // Invalid flags are reported where they are used.
		return nil
	}
	epoch := time.Duration(chain.SecondsPerSlot*chain.SlotsPerEpoch) * time.Second
	return epochs.New(epochs.Clock{Genesis: chain.GenesisTime, Epoch: epoch})
}
