//go:build e2e

package e2e

import (
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/params"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// createFundingAccount creates a Secret with a new account, and returns its address.
func (s *kubeCluster) createFundingAccount(t *testing.T) common.Address {
	t.Helper()
	secret, err := crypto.GenerateKey()
	require.NoError(t, err)
	key := &keystore.Key{Id: uuid.New(), Address: crypto.PubkeyToAddress(secret.PublicKey), PrivateKey: secret}
	file, err := keystore.EncryptKey(key, "e2e", keystore.LightScryptN, keystore.LightScryptP)
	require.NoError(t, err)
	folder := s.life.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(folder, "keystore"), file, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(folder, "password"), []byte("e2e"), 0o600))
	s.kubectl(t, "create", "secret", "generic", "funding", "-n", system, "--from-file="+folder)
	return key.Address
}

// startChain starts a development chain that pods can reach.
func (s *kubeCluster) startChain(t *testing.T, funded common.Address) *devchain.Chain {
	t.Helper()
	started, err := devchain.Start(s.life.Context(), devchain.Config{
		Dir:     filepath.Join(s.life.TempDir(), "chain"),
		RPCAddr: s.host + ":0",
		Funded:  funded,
		Period:  250 * time.Millisecond,
	})
	require.NoError(t, err)
	s.life.Cleanup(func() { require.NoError(s.life, started.Close()) })
	return started
}

// startChainWithStakes starts a chain on which another party has made a deposit for each of the
// keys.
func (s *kubeCluster) startChainWithStakes(t *testing.T, keys []*validator.SecretKey) *devchain.Chain {
	t.Helper()
	payer, err := crypto.GenerateKey()
	require.NoError(t, err)
	started := s.startChain(t, crypto.PubkeyToAddress(payer.PublicKey))
	execution, err := ethclient.DialContext(t.Context(), started.RPC())
	require.NoError(t, err)
	defer execution.Close()
	id := new(big.Int).SetUint64(started.ChainID())
	for nonce, key := range keys {
		deposit, err := validator.NewDepositData(key, validator.AddressCredentials([20]byte{6}),
			32*params.GWei, devchain.ForkVersion)
		require.NoError(t, err)
		data, wei, err := chain.DepositCall(deposit)
		require.NoError(t, err)
		tx, err := types.SignNewTx(payer, types.LatestSignerForChainID(id), &types.DynamicFeeTx{
			ChainID: id, Nonce: uint64(nonce), To: new(started.DepositContract()), Value: wei, Data: data, Gas: 400_000,
			GasFeeCap: big.NewInt(100 * params.GWei), GasTipCap: big.NewInt(params.GWei),
		})
		require.NoError(t, err)
		require.NoError(t, execution.SendTransaction(t.Context(), tx))
	}
	return started
}
