package pqcontracts

import (
	"testing"

	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/stretchr/testify/require"
)

// The hashes are those of the contracts that the CREATE2 factory deployed on a simulated chain.
func TestCodeIsThatOfTheStandard(t *testing.T) {
	t.Parallel()
	alloc := types.GenesisAlloc{}
	AddTo(alloc)
	require.Equal(t, "0x41b415a30bf54531b9d83eff972e923f1f0ac593f7ea68250da2c995b6941726",
		crypto.Keccak256Hash(alloc[Registrations].Code).Hex())
	require.Equal(t, "0xd3ac6a26159bcd73f8cca31bc226f7d03d16c3ade23630c7f7f2073e1a85a560",
		crypto.Keccak256Hash(alloc[Verifier].Code).Hex())
}
