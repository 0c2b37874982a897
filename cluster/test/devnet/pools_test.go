//go:build devnet

package devnet

import (
	"crypto/ecdsa"
	"encoding/json"
	"fmt"
	"math/big"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/verify"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var poolFees = common.HexToAddress("0x1111111111111111111111111111111111111111")

// TestPoolsFollowTheManual follows a customer's walk in docs/validators/pools.md.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestPoolsFollowTheManual(t *testing.T) {
	w := newDevnetTest(t)
	p := w.pod("customer", 16) // a sixth of the proposals
	require.NoError(t, os.WriteFile(w.Path("pool.yaml"), fmt.Appendf(nil, `apiVersion: keysteward.io/v1
kind: KeyPool
metadata: {name: acme}
spec: {namespaces: [default], payer: external, withdrawalAddress: "0x%s", feeRecipient: "%s", gasLimit: 60000000}
`, strings.Repeat("2", 40), poolFees), 0o600))
	w.keysteward(t, "apply", "-f", w.Path("pool.yaml"))
	execution, err := ethclient.DialContext(t.Context(), w.ExecutionRPC)
	require.NoError(t, err)
	defer execution.Close()
	// The customer's ETH comes from the cluster's funding account.
	w.alarms.Must("deposits-stopped")
	customer := w.newAccount(t, execution)
	w.keysteward(t, "keys", "generate", "--pool", "acme", "--count", strconv.Itoa(p.count),
		"--out", w.Path("deposit_data.json"), "--no-earlier-files")
	paid := w.pay(t, execution, customer, w.Path("deposit_data.json"))
	require.ElementsMatch(t, paid, w.keysIn(t, wire.KeyStateOffered))

	w.alarms.May("block-missed") // The client starts after the activation.
	from := p.startInPool(t, "acme")
	p.expect(t, "pool acme", from, Forever)
	w.keysteward(t, "keys", "exit", "--pool", "acme", "--count", "1", "--out", w.Path("exits"), "--yes")
	exit, err := os.ReadFile(w.Path("exits", paid[0]+".json"))
	require.NoError(t, err, "the first deposit has the lowest index")
	w.await(t, "a block with the pool's fee recipient", 8, func() bool {
		head, err := execution.HeaderByNumber(t.Context(), nil)
		return err == nil && head.Coinbase == poolFees
	})
	// the answer has no body
	_, _ = Ask[any](t.Context(), w.Devnet, "/eth/v1/beacon/pool/voluntary_exits", string(exit))
	w.awaitStake(t, paid[0], "the exit", 5, func(s Stake) bool { return strings.HasPrefix(s.Status, "exited") })
	w.assertDuties(t, w.EpochOf(from), max(w.EpochOf(from)+1, w.EpochOf(w.Now())-2))
	assertNoRefusal(t, w, p)
	report, err := verify.Run(t.Context(), verify.Config{
		Client:       w.client,
		ExecutionRPC: w.ExecutionRPC,
		Contract:     depositContract,
		ForkVersion:  &[4]byte{0x10, 0, 0, 0x38},
	})
	require.NoError(t, err)
	require.Equal(t, p.count, report.Events)
	require.Empty(t, report.Deposits, "the cluster paid")
	require.Len(t, report.Differences, 1)
	require.Equal(t, verify.ForeignTransaction, report.Differences[0].Kind, "only that of newAccount")
}

// newAccount gets 1,000 ETH from the funding account, the only one of the genesis block.
func (w *devnetTest) newAccount(t *testing.T, execution *ethclient.Client) *ecdsa.PrivateKey {
	t.Helper()
	file, err := os.ReadFile(w.Path("funding", "keystore.json"))
	require.NoError(t, err)
	password, err := os.ReadFile(w.Path("funding", "password"))
	require.NoError(t, err)
	funded, err := keystore.DecryptKey(file, strings.TrimSpace(string(password)))
	require.NoError(t, err)
	account, err := crypto.GenerateKey()
	require.NoError(t, err)
	address := crypto.PubkeyToAddress(account.PublicKey)
	send(t, execution, funded.PrivateKey, 0, address, new(big.Int).Mul(big.NewInt(1000), big.NewInt(params.Ether)), nil)
	w.await(t, "the customer's ETH", 2, func() bool {
		balance, err := execution.BalanceAt(t.Context(), address, nil)
		return err == nil && balance.Sign() > 0
	})
	return account
}

func send(
	t *testing.T,
	execution *ethclient.Client,
	from *ecdsa.PrivateKey,
	nonce int,
	to common.Address,
	wei *big.Int,
	data []byte,
) {
	t.Helper()
	require.NoError(t, execution.SendTransaction(t.Context(),
		types.MustSignNewTx(from, types.LatestSignerForChainID(big.NewInt(chainID)),
			&types.LegacyTx{
				Nonce:    uint64(nonce),
				To:       &to,
				Value:    wei,
				Data:     data,
				Gas:      400_000,
				GasPrice: big.NewInt(10 * params.GWei),
			})))
}

// pay sends the deposits of a file, and returns their keys.
func (w *devnetTest) pay(
	t *testing.T, execution *ethclient.Client, from *ecdsa.PrivateKey, file string,
) (keys []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	var entries []struct {
		Pubkey      validator.PublicKey
		Credentials string `json:"withdrawal_credentials"`
		Amount      uint64
		Signature   string
	}
	require.NoError(t, json.Unmarshal(text, &entries))
	for nonce, e := range entries {
		data, wei, err := chain.DepositCall(validator.DepositData{
			PublicKey:   e.Pubkey,
			Credentials: validator.Credentials(common.FromHex(e.Credentials)),
			AmountGwei:  e.Amount,
			Signature:   validator.Signature(common.FromHex(e.Signature)),
		})
		require.NoError(t, err)
		send(t, execution, from, nonce, depositContract, wei, data)
		keys = append(keys, e.Pubkey.String())
	}
	return keys
}

// startInPool is startRemote for paid keys of a pool. The client has its fee recipient only from
// the written configuration.
func (p *pod) startInPool(t *testing.T, pool string) uint64 {
	t.Helper()
	ports, err := p.Nodes.FreePorts(t.Context(), 1)
	require.NoError(t, err)
	listen := net.JoinHostPort(loopback, strconv.Itoa(ports[0]))
	p.await(t, "final deposits", 8, func() bool { return len(p.keysIn(t, wire.KeyStateFree)) == p.count })
	p.allocate(t, "--pool", pool, "--remote-signer", "--pod-uid", p.name, "--out", p.path("config"),
		"--signer-url", "http://"+listen)
	p.keysteward(t, "tokens", "create", p.name, "--pod", p.name, "--pool", pool,
		"--max-keys", strconv.Itoa(p.count), "--out", p.path("token"))
	require.NoError(t, p.Launch(t.Context(), p.name+"-proxy", p.Program, "signer-proxy",
		"--listen", listen, "--pod-uid", p.name,
		"--signer", strings.Join(p.Nodes.Signers(), ","), "--token-file", p.path("token"), "--ca-file", p.Nodes.CA()))
	for _, key := range p.keys {
		p.awaitStake(t, key, "the activation", 8, func(s Stake) bool { return s.Status == "active_ongoing" })
	}
	flags := slices.DeleteFunc(p.ValidatorFlags(), func(flag string) bool {
		return strings.HasPrefix(flag, "--suggested-fee-recipient")
	})
	require.NoError(t, p.Launch(t.Context(), p.name, p.Validator(), append(flags,
		"--config-file", p.path("config", "remote-signer.yaml"), "--datadir", p.path("data"),
		"--wallet-dir", p.path("wallet"))...))
	p.await(t, "the start of "+p.name, 2, func() bool {
		log, _ := os.ReadFile(p.path("log"))
		return strings.Contains(string(log), "Schedule for epoch")
	})
	return p.Now() + 2
}
