package validator

// ForbidsBurningFees reports whether the zero address is a mistake as a fee recipient on the chain
// with this genesis validators root. That is so only on mainnet, because test networks often use
// it.
func ForbidsBurningFees(genesisValidatorsRoot [32]byte) bool {
	return genesisValidatorsRoot == networks["mainnet"].GenesisValidatorsRoot
}
