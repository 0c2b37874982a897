package devnet

import (
	"context"
	"fmt"
	"math/big"

	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/params"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// firstDepositor is a separate account, because the cluster reports every transaction from its
// funding account that the cluster did not send itself.
var firstDepositor = crypto.ToECDSAUnsafe(crypto.Keccak256([]byte("the first deposit of a Keysteward devnet")))

// makeFirstDeposit must run before Fulu. Only a deposit during Electra sets
// deposit_requests_start_index, which every public network has, and which Prysm 7.1 waits for. The
// deposit made here has no valid signature, so it creates no validator.
func (d *Devnet) makeFirstDeposit(ctx context.Context) error {
	secret, err := validator.SecretKeyFromBytes(append(make([]byte, 31), 1))
	if err != nil {
		return err
	}
	otherNetwork := [4]byte{0xff, 0xff, 0xff, 0xff}
	deposit, err := validator.NewDepositData(secret, validator.Credentials{0: 1, 31: 1},
		validator.GweiPerETH, otherNetwork)
	if err != nil {
		return err
	}
	data, wei, err := chain.DepositCall(deposit)
	if err != nil {
		return err
	}
	execution, err := ethclient.DialContext(ctx, d.ExecutionRPC)
	if err != nil {
		return err
	}
	defer execution.Close()
	tx := types.MustSignNewTx(firstDepositor, types.LatestSignerForChainID(big.NewInt(chainID)),
		&types.LegacyTx{
			To:       &depositContract,
			Value:    wei,
			Data:     data,
			Gas:      400_000,
			GasPrice: big.NewInt(10 * params.GWei),
		})
	if err := d.AwaitSlot(ctx, d.FirstSlot(1)); err != nil {
		return err
	}
	if err := execution.SendTransaction(ctx, tx); err != nil {
		return fmt.Errorf("send the chain's first deposit: %w", err)
	}
	return d.Await(ctx, "the chain's first deposit", 3, func() bool {
		receipt, err := execution.TransactionReceipt(ctx, tx.Hash())
		return err == nil && receipt.Status == types.ReceiptStatusSuccessful
	})
}
