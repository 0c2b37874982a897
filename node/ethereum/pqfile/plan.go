// Package pqfile reads and writes the files in which the deposit CLI keeps post-quantum plans and
// requests.
package pqfile

import "github.com/keysteward/keysteward/node/ethereum/validator"

// Plan says for each validator whether it gets a key or is consolidated. Its file has the format
// of the deposit CLI's --from_json.
type Plan struct {
	ChainID uint64
	Entries []Entry
}

// Entry is the plan of one validator. It has either an account or a target.
type Entry struct {
	Pubkey validator.PublicKey
	// Account is the ERC-8517 account of its key.
	Account uint64
	// SweepThreshold is in whole ETH, or 0 for the default.
	SweepThreshold uint32
	// Target is the validator into which this one is consolidated, or nil.
	Target *validator.PublicKey
	// EffectiveBalance is in whole ETH, or 0 if it is unknown.
	EffectiveBalance uint32
}
