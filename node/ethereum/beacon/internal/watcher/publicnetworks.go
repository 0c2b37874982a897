package watcher

import "github.com/keysteward/keysteward/node/ethereum/beacon/internal/beaconapi"

// mayWaitForOurKeys reports whether the chain's blocks and votes may have to come from this
// cluster. Only then may any advice name --without-chain-check. On a public network, their absence
// means that a beacon node is stuck or on a minority chain, and the check is all that prevents a
// slashing.
func (w *Watcher) mayWaitForOurKeys() bool {
	return beaconapi.MayBeTestNetwork(w.nodes.Config.Network)
}

// adviceOnFewVotes says what to do if too few validators vote to show that a key is inactive.
func (w *Watcher) adviceOnFewVotes() string {
	if w.mayWaitForOurKeys() {
		return "wait, or make sure that the validators are stopped and confirm with --without-chain-check"
	}
	return "compare with a beacon node of another client, and wait until most validators vote"
}
