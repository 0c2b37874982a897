package watcher

import (
	"encoding/hex"
	"slices"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These are the genesis validators roots of public networks that --network has no name for.
const (
	gnosisRoot = "f5dcb5564e829aab27264b9becd5dfaa017085611224cb3036f573368dbb9d47"
	chiadoRoot = "9d642dac73058fbf39c0ae41ab1e34e4d889043cb199851ded7095bc99eb4c1e"
)

// mayWaitForOurKeys reports whether the chain's blocks and votes may have to come from this
// cluster. Only then may any advice name --without-chain-check. On a public network, their absence
// means that a beacon node is stuck or on a minority chain, and the check is all that prevents a
// slashing. The root decides, because a public network can also be given as a custom one.
func (w *Watcher) mayWaitForOurKeys() bool {
	root := w.nodes.Config.Network.GenesisValidatorsRoot
	hasRoot := func(name string) bool {
		public, err := validator.NetworkByName(name)
		return err == nil && public.GenesisValidatorsRoot == root
	}
	if root == [32]byte{} || slices.ContainsFunc(validator.NetworkNames(), hasRoot) {
		return false
	}
	text := hex.EncodeToString(root[:])
	return text != gnosisRoot && text != chiadoRoot
}

// adviceOnFewVotes says what to do if too few validators vote to show that a key is inactive.
func (w *Watcher) adviceOnFewVotes() string {
	if w.mayWaitForOurKeys() {
		return "wait, or make sure that the validators are stopped and confirm with --without-chain-check"
	}
	return "compare with a beacon node of another client, and wait until most validators vote"
}
