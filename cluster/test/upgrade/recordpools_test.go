//go:build integration && record

package upgrade

import (
	"math/big"
	"os"
	"path/filepath"
	"strings"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const feeRecipient = "0x1111111111111111111111111111111111111111"

// createPools creates a pool of every kind with keys, and a deleted one.
func (r *recording) createPools() {
	r.t.Helper()
	r.putPool("treasury", wire.PoolSpec{
		Namespaces:        []string{"upgrade", "treasury"},
		Payer:             wire.PoolSpecPayerPayerCluster,
		WithdrawalAddress: local.WithdrawalAddress,
		Compounding:       true,
		AmountGwei:        33 * params.GWei,
		FeeRecipient:      feeRecipient,
		GasLimit:          45_000_000,
		MaxKeys:           10,
		PauseOnSlashing:   true,
	})
	r.putPool("customer", externalPool())
	r.putPool("shared", sharedPool())
	r.putPool("deleted", externalPool())
	require.NoError(r.t, r.client.Pool("deleted").Delete(r.t.Context()))

	r.allocateFrom("treasury", "treasury", 2)
	options := client.AllocateOptions{
		Namespace: "upgrade",
		Pod:       "remote-shrunk",
		PodUID:    "remote-shrunk-uid",
		Pool:      "treasury",
		Shrink:    true,
	}
	for _, options.Keys = range []int64{2, 1} {
		_, err := r.client.AllocateToSigner(r.t.Context(), options, nil)
		require.NoError(r.t, err)
	}
	moved := r.allocate("moved", 1)
	r.release(moved, true)
	r.must("keys", "move", moved.Keys[0], "--pool", "treasury")
	r.createOffers()
	signWithSharedKey(r.t, r.nodes)
}

func (r *recording) putPool(name string, spec wire.PoolSpec) {
	r.t.Helper()
	_, err := r.client.Pool(name).Put(r.t.Context(), spec)
	require.NoError(r.t, err)
}

func (r *recording) allocateFrom(pool, pod string, n int) {
	r.t.Helper()
	r.secrets(pool, pod, pod+"-uid", n)
}

// allocateDespitePause interrupts the pause of a pool, because it withholds keystores.
func (r *recording) allocateDespitePause(pool, pod string, n int) {
	r.t.Helper()
	r.must("resume", "--pool", pool)
	r.allocateFrom(pool, pod, n)
	_, err := r.client.Pause(r.t.Context(), wire.PauseRequest{
		Targets: wire.PauseTargets{Pools: []string{pool}},
		Reason:  "for the test data",
	})
	require.NoError(r.t, err)
}

// createOffers leaves one offered key each held, free, front-run and retired, and two without a
// deposit.
func (r *recording) createOffers() {
	t := r.t
	t.Helper()
	batch := offer(t, r.client, firstBatch)
	r.pay(depositData(batch[0]))
	r.pay(depositData(batch[1]))
	r.pay(r.frontRun(2))
	r.awaitState(batch[0].Pubkey, wire.KeyStateFree)
	r.awaitState(batch[1].Pubkey, wire.KeyStateFree)
	r.awaitState(batch[2].Pubkey, wire.KeyStateRetired)
	r.allocateFrom("customer", "customer", 1)
	_, err := r.client.RetireKey(t.Context(), depositData(batch[3]).PublicKey, "for the test data", false)
	require.NoError(t, err)
}

// restoreOverOffers offers keys that the backup does not have, restores it again, and confirms that
// all offered keys are known. A new cluster would not know these keys, so they must come after the
// answers that its restore is compared with. Payments stay held.
func (r *recording) restoreOverOffers() {
	r.t.Helper()
	require.NoError(r.t, r.client.Pool("customer").CompleteRegistration(r.t.Context()))
	batch := offer(r.t, r.client, wire.OfferRequest{ID: "after-the-backup", Count: 2})
	r.restoreBackup("--hold-deposits")
	missing, err := r.client.Pool("customer").Register(r.t.Context(), batch, func(int) {})
	require.NoError(r.t, err)
	require.Empty(r.t, missing)
	require.NoError(r.t, r.client.Pool("customer").CompleteRegistration(r.t.Context()))
}

func depositData(d wire.DepositData) validator.DepositData {
	return validator.DepositData{
		PublicKey:   validator.PublicKey(common.FromHex(d.Pubkey)),
		Credentials: validator.Credentials(common.FromHex(d.WithdrawalCredentials)),
		AmountGwei:  uint64(d.AmountGwei), //nolint:gosec // positive
		Signature:   validator.Signature(common.FromHex(d.Signature)),
	}
}

// frontRun returns a deposit with other credentials for the offered key at this position.
func (r *recording) frontRun(position uint64) validator.DepositData {
	t := r.t
	t.Helper()
	mnemonicText, err := os.ReadFile(r.nodes.MnemonicFile())
	require.NoError(t, err)
	mnemonic, err := validator.ParseMnemonic(string(mnemonicText))
	require.NoError(t, err)
	secret, err := mnemonic.Seed("").SigningKey(fsm.FirstOfferedIndex + position)
	require.NoError(t, err)
	d, err := validator.NewDepositData(secret, validator.AddressCredentials([20]byte{6}),
		params.GWei, devchain.ForkVersion)
	require.NoError(t, err)
	return d
}

// pay makes a deposit from the customer's account, and waits until it is included.
func (r *recording) pay(d validator.DepositData) {
	t := r.t
	t.Helper()
	execution, err := ethclient.DialContext(t.Context(), r.chain.RPC())
	require.NoError(t, err)
	defer execution.Close()
	data, wei, err := chain.DepositCall(d)
	require.NoError(t, err)
	nonce, err := execution.NonceAt(t.Context(), customerAccount(), nil)
	require.NoError(t, err)
	id := new(big.Int).SetUint64(r.chain.ChainID())
	tx, err := types.SignNewTx(customerKey(), types.LatestSignerForChainID(id), &types.DynamicFeeTx{
		ChainID: id, Nonce: nonce, To: new(r.chain.DepositContract()), Value: wei, Data: data, Gas: 400_000,
		GasFeeCap: big.NewInt(100 * params.GWei), GasTipCap: big.NewInt(params.GWei),
	})
	require.NoError(t, err)
	require.NoError(t, execution.SendTransaction(t.Context(), tx))
	r.await("the customer's deposit is included", func() bool {
		receipt, err := execution.TransactionReceipt(t.Context(), tx.Hash())
		return err == nil && receipt.Status == types.ReceiptStatusSuccessful
	})
}

func (r *recording) awaitState(pubkey string, state wire.KeyState) {
	r.t.Helper()
	r.await(pubkey+" is "+string(state), func() bool {
		key, err := r.client.Key(r.t.Context(), validator.PublicKey(common.FromHex(pubkey)))
		return err == nil && key.State == state
	})
}

// createPauses leaves a key, a pod and a pool paused. The pause of all keys has ended.
func (r *recording) createPauses() {
	r.t.Helper()
	key, _ := allocateRemote(r.t, r.nodes, r.client, "remote-paused-key")
	allocateRemote(r.t, r.nodes, r.client, "remote-paused-pod")
	for _, targets := range []wire.PauseTargets{
		{Pubkeys: []string{key}},
		{Pods: []string{"upgrade/remote-paused-pod"}},
		{Pools: []string{"treasury"}},
		{All: true},
	} {
		_, err := r.client.Pause(r.t.Context(), wire.PauseRequest{Targets: targets, Reason: "for the test data"})
		require.NoError(r.t, err)
	}
	r.must("resume", "--all")
}

// createPoolTokens creates tokens that are limited to a pool and to a pod. A restore suspends them.
func (r *recording) createPoolTokens(suffix string) {
	r.t.Helper()
	for name, limits := range map[string]string{
		"customer": "--role viewer --pool customer",
		"pod":      "--pod remote --namespace upgrade --max-keys 4",
	} {
		args := []string{
			"create", name + suffix, "--expires-in", "36500d", "--out", filepath.Join(r.dir, name+suffix+".token"),
		}
		r.must("tokens", append(args, strings.Fields(limits)...)...)
	}
}

// createSafeguards creates a pool that bans keystores and has groups and graffiti, and an exit that
// counts toward the daily limit.
func (r *recording) createSafeguards() {
	r.t.Helper()
	guarded := externalPool()
	guarded.Keystores = new(false)
	guarded.Graffiti = "for the test data"
	guarded.Shared = wire.PoolSharing{Copies: 2, Groups: &[]string{"east", "west"}}
	r.putPool("guarded", guarded)
	key, _ := allocateRemote(r.t, r.nodes, r.client, "remote")
	r.must("keys", "exit", key, "--print", "--validator-index", "7", "--capella-fork-version", "0x03000000", "--yes")
}
