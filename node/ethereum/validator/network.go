package validator

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// Network has the parameters of an Ethereum network that are needed for deposit data and slashing
// protection.
type Network struct {
	// Name is the network_name in deposit files, lower case.
	Name string
	// ChainID is the execution layer's chain ID (EIP-155).
	ChainID uint64
	// ForkVersion is the genesis fork version, for which deposits are signed.
	ForkVersion [4]byte
	// CapellaForkVersion is the fork version of Capella, for which exits are signed; zero if
	// unknown.
	CapellaForkVersion [4]byte
	DepositContract    [20]byte
	// DepositContractBlock is the block in which the deposit contract was created.
	DepositContractBlock uint64
	// Warning says why deposits on this network may fail.
	Warning string
	// GenesisTime is the beacon chain's genesis in Unix seconds.
	GenesisTime uint64
	// GenesisValidatorsRoot identifies the chain in slashing protection files (EIP-3076).
	GenesisValidatorsRoot [32]byte
}

// networks are the public networks by name.
var networks = map[string]Network{
	"mainnet": {
		Name: "mainnet", ChainID: 1, ForkVersion: [4]byte{0x00, 0x00, 0x00, 0x00}, GenesisTime: 1606824023,
		DepositContractBlock:  11_052_984,
		CapellaForkVersion:    [4]byte{0x03, 0x00, 0x00, 0x00},
		DepositContract:       [20]byte(unhex("00000000219ab540356cbb839cbe05303d7705fa")),
		GenesisValidatorsRoot: [32]byte(unhex("4b363db94e286120d76eb905340fdd4e54bfe9f06bf33ff6cf5ad27f511bfe95")),
	},
	"sepolia": {
		Name: "sepolia", ChainID: 11155111, ForkVersion: [4]byte{0x90, 0x00, 0x00, 0x69}, GenesisTime: 1655733600,
		DepositContractBlock:  1_273_020,
		Warning:               "Sepolia accepts deposits only from accounts with its gating token: use hoodi for tests",
		CapellaForkVersion:    [4]byte{0x90, 0x00, 0x00, 0x72},
		DepositContract:       [20]byte(unhex("7f02c3e3c98b133055b8b348b2ac625669ed295d")),
		GenesisValidatorsRoot: [32]byte(unhex("d8ea171f3c94aea21ebc42a1ed61052acf3f9209c00e4efbaaddac09ed9b8078")),
	},
	"holesky": {
		Name: "holesky", ChainID: 17000, ForkVersion: [4]byte{0x01, 0x01, 0x70, 0x00}, GenesisTime: 1695902400,
		Warning:               "Holesky is shut down: use hoodi",
		CapellaForkVersion:    [4]byte{0x04, 0x01, 0x70, 0x00},
		DepositContract:       [20]byte(unhex("4242424242424242424242424242424242424242")),
		GenesisValidatorsRoot: [32]byte(unhex("9143aa7c615a7f7115e2b6aac319c03529df8242ae705fba9df39b79c59fa8b1")),
	},
	"hoodi": {
		Name: "hoodi", ChainID: 560048, ForkVersion: [4]byte{0x10, 0x00, 0x09, 0x10}, GenesisTime: 1742213400,
		CapellaForkVersion:    [4]byte{0x40, 0x00, 0x09, 0x10},
		DepositContract:       [20]byte(unhex("00000000219ab540356cbb839cbe05303d7705fa")),
		GenesisValidatorsRoot: [32]byte(unhex("212f13fc4df078b6cb7db228f1c8307566dcecf900867401a92023d7ba99cb5f")),
	},
}

// networkOrder is the order in help texts.
var networkOrder = []string{"mainnet", "sepolia", "holesky", "hoodi"}

// NetworkNames returns the names of the public networks.
func NetworkNames() []string { return slices.Clone(networkOrder) }

// NetworkByName returns a public network. Its error lists the names.
func NetworkByName(name string) (Network, error) {
	network, known := networks[name]
	if !known {
		return Network{}, fmt.Errorf("unknown network %q: must be one of %s", name, strings.Join(networkOrder, ", "))
	}
	return network, nil
}

func unhex(text string) []byte {
	decoded, err := hex.DecodeString(text)
	if err != nil {
		panic(fmt.Sprintf("malformed constant %q: %v", text, err))
	}
	return decoded
}

// CheckRecipient refuses the deposit contract as the recipient of a stake or of fees, because
// nothing can be withdrawn from it. The address of mainnet's deposit contract is refused on every
// network, because people are likely to paste it by mistake.
func (n Network) CheckRecipient(address [20]byte) error {
	if address == n.DepositContract || address == networks["mainnet"].DepositContract {
		return fmt.Errorf("%s is the deposit contract, from which nothing can be withdrawn: give the owner's address",
			FormatAddress(address))
	}
	return nil
}
