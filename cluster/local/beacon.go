package local

import "github.com/keysteward/keysteward/cluster/duties"

// beaconChainAge is how far in the past, in seconds, the genesis of a new simulated beacon chain
// lies. This skips the first epochs, which have special rules.
const beaconChainAge = 3600

// beacon returns the simulated beacon chain. Its slots and epochs are short, so that every key has
// a duty within seconds.
func (cfg *clusterConfig) beacon() duties.Chain {
	return duties.Chain{
		GenesisTime: cfg.folder.saved.GenesisTime, SecondsPerSlot: 2, SlotsPerEpoch: 4,
		GenesisValidatorsRoot: "0x6b657973746577617264206c6f63616c2064657620636861696e000000000000",
	}
}
