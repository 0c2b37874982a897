package watcher

import "github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"

// mayWaitForOurKeys reports whether the chain may be a test network that depends on this cluster's
// keys for its blocks and votes. Only then may an error recommend --without-chain-check. On a
// public network, missing blocks and votes mean that a beacon node is stuck or on a minority chain,
// and the chain check is all that prevents a slashing.
func (w *Watcher) mayWaitForOurKeys() bool {
	return beaconapi.MayBeTestNetwork(w.nodes.Config.Network)
}

// adviceOnFewVotes says what to do if too few validators vote to show that a key is inactive.
func (w *Watcher) adviceOnFewVotes() string {
	if w.mayWaitForOurKeys() {
		return "wait, or make sure that the validators are stopped and confirm with --without-chain-check"
	}
	return "compare with a beacon node that runs a different client, and wait until most validators vote"
}
