// Package pqcontracts has the contracts of EIP-8483 for the genesis blocks of development and test
// chains. The server must not import it, because the address on a real network may differ.
//
// The two .hex files are the deployed code from ethereum/sys-asm at commit 6eedcea1, which EIP-8483
// publishes under CC0.
package pqcontracts

import (
	_ "embed" // for the bytecode
	"math/big"
	"strings"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
)

// These are the addresses that the CREATE2 factory gives the contracts.
var (
	// Registrations takes the requests of validators.
	Registrations = common.HexToAddress("0x8b60B223EedAaffD3d87794C0233a8cB540a8483")
	// Verifier checks proofs of possession. Its address is in the code of Registrations.
	Verifier = common.HexToAddress("0xF6CC809047689a1aDf3cee4F53D6F1aA980c8483")
)

var (
	//go:embed registrations.hex
	registrationsCode string
	//go:embed verifier.hex
	verifierCode string
)

// AddTo adds both contracts to the accounts of a genesis block. Their constructors store nothing.
func AddTo(alloc types.GenesisAlloc) {
	for address, code := range map[common.Address]string{Registrations: registrationsCode, Verifier: verifierCode} {
		alloc[address] = types.Account{Nonce: 1, Balance: new(big.Int), Code: common.FromHex(strings.TrimSpace(code))}
	}
}
