// Package chaintest provides a chain with the real deposit contract, a proxy that injects faults
// into requests to its execution client, and an external signer.
package chaintest

import (
	"crypto/ecdsa"
	"math/big"
	"slices"
	"testing"

	goethereum "github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// SimulatedChainID is the chain ID of every Chain.
const SimulatedChainID = 1337

// ContractAddress is the address of the deposit contract on Hoodi.
var ContractAddress = params.HoodiChainConfig.DepositContractAddress

// Chain is an execution client with the real deposit contract. Front serves it over HTTP.
type Chain struct {
	t       testing.TB
	Backend *Backend
	Client  *ethclient.Client
	Front   *Front
}

// These are account numbers for AccountKey. The first RichAccounts accounts own a million ETH each
// in the genesis block, and all others own nothing.
const (
	Stranger     = 0 // Stranger is the account of third parties.
	RichAccounts = 200
	PoorAccount  = RichAccounts
)

// NewChain starts a chain with the rules of mainnet. The optional functions change the accounts of
// its genesis block.
func NewChain(t testing.TB, changes ...func(types.GenesisAlloc)) *Chain {
	t.Helper()
	return NewChainAt(t, Osaka, changes...)
}

// NewChainAt is like [NewChain], with the rules of the given fork.
func NewChainAt(t testing.TB, fork Fork, changes ...func(types.GenesisAlloc)) *Chain {
	t.Helper()
	genesis := newGenesis(fork)
	for _, change := range changes {
		change(genesis.Alloc)
	}
	backend := newBackend(t, genesis)
	client, err := ethclient.DialContext(t.Context(), ServeInProcess(t, backend))
	require.NoError(t, err)
	return &Chain{t: t, Backend: backend, Client: client, Front: NewFront(t, backend)}
}

// InVirtualTime runs a test with a new chain in a bubble of package synctest. The chain is outside
// the bubble, so time stands still while a request is answered.
func InVirtualTime(t *testing.T, test func(t *testing.T, c *Chain)) {
	t.Helper()
	c := NewChain(t)
	c.Front.URL = ServeInProcess(t, c.Front.server.Config.Handler)
	timetest.Run(t, func(t *testing.T) {
		c.t = t
		test(t, c)
	})
}

// AccountKey returns the secret key of the account with this number.
func AccountKey(n int) *ecdsa.PrivateKey {
	key, err := crypto.ToECDSA(common.LeftPadBytes(big.NewInt(int64(n)+1).Bytes(), 32))
	if err != nil {
		panic(err)
	}
	return key
}

// Ether converts ETH to wei.
func Ether(n int64) *big.Int { return new(big.Int).Mul(big.NewInt(n), big.NewInt(params.Ether)) }

// Network returns the chain's custom network.
func (c *Chain) Network() validator.Network {
	return validator.Network{
		Name:            "test",
		ChainID:         SimulatedChainID,
		ForkVersion:     [4]byte{0x10, 0, 0, 0x39},
		DepositContract: ContractAddress,
	}
}

// Events returns the DepositEvents on the canonical chain, in order.
func (c *Chain) Events() []validator.DepositData {
	c.t.Helper()
	logs, err := c.Client.FilterLogs(c.t.Context(), goethereum.FilterQuery{
		FromBlock: new(big.Int), Addresses: []common.Address{ContractAddress},
	})
	require.NoError(c.t, err)
	events := make([]validator.DepositData, len(logs))
	for i := range logs {
		event, err := chain.ParseDepositEvent(&logs[i], ContractAddress)
		require.NoError(c.t, err)
		events[i] = event.DepositData
	}
	return events
}

// Count returns the contract's number of deposits.
func (c *Chain) Count() uint64 {
	c.t.Helper()
	getDepositCount := []byte{0x62, 0x1f, 0xd1, 0x30}
	output, err := c.Client.CallContract(c.t.Context(),
		goethereum.CallMsg{To: &ContractAddress, Data: getDepositCount}, nil)
	require.NoError(c.t, err)
	count, ok := chain.DepositCount(output)
	require.True(c.t, ok, "the contract answers %x", output)
	return count
}

// Nonce returns the number of an account's included transactions.
func (c *Chain) Nonce(account common.Address) uint64 {
	c.t.Helper()
	nonce, err := c.Client.NonceAt(c.t.Context(), account, nil)
	require.NoError(c.t, err)
	return nonce
}

// Head returns the newest block.
func (c *Chain) Head() *types.Header {
	c.t.Helper()
	header, err := c.Client.HeaderByNumber(c.t.Context(), nil)
	require.NoError(c.t, err)
	return header
}

// Pay sends a transaction signed by key, with its next nonce.
func (c *Chain) Pay(key *ecdsa.PrivateKey, to common.Address, wei *big.Int, input []byte) {
	c.t.Helper()
	from := crypto.PubkeyToAddress(key.PublicKey)
	nonce, err := c.Client.PendingNonceAt(c.t.Context(), from)
	require.NoError(c.t, err)
	c.PayAt(key, nonce, to, wei, input)
}

// PayAt sends a transaction signed by key, with this nonce.
func (c *Chain) PayAt(key *ecdsa.PrivateKey, nonce uint64, to common.Address, wei *big.Int, input []byte) {
	c.t.Helper()
	c.payWithGas(key, nonce, to, wei, input, 400_000)
}

func (c *Chain) payWithGas(
	key *ecdsa.PrivateKey, nonce uint64, to common.Address, wei *big.Int, input []byte, gas uint64,
) {
	c.t.Helper()
	chainID := big.NewInt(SimulatedChainID)
	tx, err := types.SignNewTx(key, types.LatestSignerForChainID(chainID), &types.DynamicFeeTx{
		ChainID: chainID, Nonce: nonce, To: &to, Value: wei, Data: input,
		Gas: gas, GasTipCap: big.NewInt(3 * params.GWei), GasFeeCap: big.NewInt(50 * params.GWei),
	})
	require.NoError(c.t, err)
	require.NoError(c.t, c.Client.SendTransaction(c.t.Context(), tx))
}

// History makes the given number of third-party deposits, each in its own block.
func (c *Chain) History(deposits int) {
	c.t.Helper()
	for i := range deposits {
		seed, err := validator.SeedFromBytes(slices.Repeat([]byte{0xee}, 64))
		require.NoError(c.t, err)
		key, err := seed.SigningKey(uint64(i))
		require.NoError(c.t, err)
		data, err := validator.NewDepositData(key, validator.AddressCredentials([20]byte{1}),
			validator.MinDepositGwei, c.Network().ForkVersion)
		require.NoError(c.t, err)
		input, wei, err := chain.DepositCall(data)
		require.NoError(c.t, err)
		c.Pay(AccountKey(Stranger), ContractAddress, wei, input)
		c.Backend.Commit()
	}
}
