package validator

import "github.com/keysteward/keysteward/node/ethereum/validator/ssz"

// These are domain types of the consensus specification.
var (
	depositDomain = [4]byte{0x03}
	exitDomain    = [4]byte{0x04}
)

// MessageRoot is the SSZ hash tree root of the DepositMessage, which SigningRoot combines with
// the domain.
func (d DepositData) MessageRoot() [32]byte {
	return ssz.Container(ssz.Vector(d.PublicKey[:]), d.Credentials, ssz.Uint64(d.AmountGwei))
}

// Root is the SSZ hash tree root of the DepositData: the deposit_data_root, which the deposit
// contract checks.
func (d DepositData) Root() [32]byte {
	return ssz.Container(ssz.Vector(d.PublicKey[:]), d.Credentials, ssz.Uint64(d.AmountGwei),
		ssz.Vector(d.Signature[:]))
}

// SigningRoot is the message that the key signs. Its domain has the genesis fork version and a zero
// genesis_validators_root, because deposits are valid in all forks and before genesis.
func (d DepositData) SigningRoot(forkVersion [4]byte) [32]byte {
	return SigningRoot(d.MessageRoot(), Domain(depositDomain, forkVersion, [32]byte{}))
}

// ExitSigningRoot is the message that a validator signs to exit from the given epoch on. Since
// Deneb, an exit must be signed with the fork version of Capella, whatever the current fork is
// (EIP-7044).
func ExitSigningRoot(epoch, validatorIndex uint64, capellaVersion [4]byte, genesisValidatorsRoot [32]byte) [32]byte {
	exit := ssz.Container(ssz.Uint64(epoch), ssz.Uint64(validatorIndex))
	return SigningRoot(exit, Domain(exitDomain, capellaVersion, genesisValidatorsRoot))
}

// Domain computes a signing domain, which ties a signature to one message type, fork and chain.
func Domain(domainType, forkVersion [4]byte, genesisValidatorsRoot [32]byte) [32]byte {
	var version, domain [32]byte
	copy(version[:], forkVersion[:])
	forkData := ssz.Pair(version, genesisValidatorsRoot)
	copy(domain[:4], domainType[:])
	copy(domain[4:], forkData[:28])
	return domain
}

// SigningRoot is the message that a key signs for an object with this hash tree root.
func SigningRoot(object, domain [32]byte) [32]byte { return ssz.Pair(object, domain) }
