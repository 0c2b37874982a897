package chaintest

import (
	"crypto/ecdsa"
	"math/big"

	goethereum "github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/pqcontracts"
)

var (
	// PQContract is the address of EIP-8483's contract. No fork of go-ethereum empties its queue.
	PQContract = pqcontracts.Registrations
	// BogotaPQContract is the earlier address that go-ethereum names in eth_config, and whose queue
	// it empties from Bogota on.
	BogotaPQContract = params.ValidatorPQRegistrationAddress
)

// pqRequestGas suffices for the first registration in the queue, which costs the most.
const pqRequestGas = 1_000_000

// WithPQContracts adds the real contracts of EIP-8483 to a genesis block. The one that takes
// requests is at both PQContract and BogotaPQContract.
func WithPQContracts(alloc types.GenesisAlloc) {
	pqcontracts.AddTo(alloc)
	alloc[BogotaPQContract] = alloc[PQContract]
}

// SendPQRequest sends a request from the account of key, with its next nonce.
func (c *Chain) SendPQRequest(key *ecdsa.PrivateKey, contract common.Address, calldata []byte) {
	c.t.Helper()
	nonce, err := c.Client.PendingNonceAt(c.t.Context(), crypto.PubkeyToAddress(key.PublicKey))
	require.NoError(c.t, err)
	c.payWithGas(key, nonce, contract, new(big.Int), calldata, pqRequestGas)
}

// PQLogs returns a contract's logs on the canonical chain, in order. The data of each has the
// sender's 20 bytes, and then the first 130 of the calldata. Zeros fill up a consolidation.
func (c *Chain) PQLogs(contract common.Address) []types.Log {
	c.t.Helper()
	logs, err := c.Client.FilterLogs(c.t.Context(), goethereum.FilterQuery{
		FromBlock: new(big.Int), Addresses: []common.Address{contract},
	})
	require.NoError(c.t, err)
	return logs
}
