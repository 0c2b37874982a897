package beaconapi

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

// MayBeTestNetwork reports whether the network's genesis validators root is known, and belongs to
// no public network. It checks the root instead of the name, because a public network can be
// configured as a custom network.
func MayBeTestNetwork(n validator.Network) bool {
	root := n.GenesisValidatorsRoot
	hasRoot := func(name string) bool {
		public, _ := validator.NetworkByName(name) // It knows every name of NetworkNames.
		return public.GenesisValidatorsRoot == root
	}
	if root == [32]byte{} || slices.ContainsFunc(validator.NetworkNames(), hasRoot) {
		return false
	}
	text := hex.EncodeToString(root[:])
	return text != gnosisRoot && text != chiadoRoot
}
