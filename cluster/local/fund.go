package local

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/params"
	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/cluster/await"
)

const (
	faucetFolder = "faucet"
	fundTimeout  = time.Minute
)

func fundCommand() *cobra.Command {
	dir := DefaultDir
	eth := uint64(0)
	cmd := &cobra.Command{
		Use:   "fund --eth N",
		Short: "Add ether to the funding account",
		Long: `Send ether to the funding account of a running cluster that was created with
--quickstart or --` + flagFundingETH + ". The ether comes from another account on the same chain.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if eth == 0 || eth > maxFundingETH {
				return fmt.Errorf("%w: --eth %d: expected 1 to %d", ErrUsage, eth, uint64(maxFundingETH))
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), fundTimeout)
			defer cancel()
			balance, to, err := fund(ctx, chosenDir(cmd.Flags(), dir), eth)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s now has %s ETH\n", to, balance)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", dir, "folder of the cluster")
	cmd.Flags().Uint64Var(&eth, "eth", 0, "amount in ETH (required)")
	return cmd
}

// fund sends ETH from the faucet to the funding account, waits for the transaction, and returns the
// new balance in ETH.
func fund(ctx context.Context, dir string, eth uint64) (balance string, to common.Address, err error) {
	file, err := ReadClusterFile(dir)
	if err != nil {
		return "", to, fmt.Errorf("%w: is the cluster running?", err)
	}
	to = common.HexToAddress(file.Chain.FundedAddress)
	faucet, err := openFaucet(dir)
	if err != nil {
		return "", to, err
	}
	chain, err := ethclient.DialContext(ctx, file.Chain.RPC)
	if err != nil {
		return "", to, fmt.Errorf("chain at %s: %w", file.Chain.RPC, err)
	}
	defer chain.Close()
	amount := new(big.Int).Mul(new(big.Int).SetUint64(eth), big.NewInt(params.Ether))
	if err := send(ctx, chain, faucet, to, amount); err != nil {
		return "", to, fmt.Errorf("send %d ETH to %s: %w", eth, to, err)
	}
	wei, err := chain.BalanceAt(ctx, to, nil)
	if err != nil {
		return "", to, fmt.Errorf("balance of %s: %w", to, err)
	}
	return new(big.Rat).SetFrac(wei, big.NewInt(params.Ether)).FloatString(4), to, nil
}

func openFaucet(dir string) (*keystore.Key, error) {
	account := fundingAccountIn(filepath.Join(dir, faucetFolder))
	raw, err := os.ReadFile(account.Keystore)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf(
			"%w: the funding account in %s already has a practically unlimited balance; "+
				"only clusters created with --%s need this command",
			ErrUsage, dir, flagFundingETH)
	}
	if err != nil {
		return nil, fmt.Errorf("faucet account: %w", err)
	}
	password, err := os.ReadFile(account.Password)
	if err != nil {
		return nil, fmt.Errorf("faucet account: %w", err)
	}
	key, err := keystore.DecryptKey(raw, strings.TrimSpace(string(password)))
	if err != nil {
		return nil, fmt.Errorf("faucet account: %w", err)
	}
	return key, nil
}

// send transfers wei to an account, and waits for a successful receipt.
func send(ctx context.Context, chain *ethclient.Client, from *keystore.Key, to common.Address, wei *big.Int) error {
	id, err := chain.ChainID(ctx)
	if err != nil {
		return err
	}
	nonce, err := chain.PendingNonceAt(ctx, from.Address)
	if err != nil {
		return err
	}
	head, err := chain.HeaderByNumber(ctx, nil)
	if err != nil {
		return err
	}
	// Since the Amsterdam fork, a transfer that creates the account costs more than 21,000 gas.
	gas, err := chain.EstimateGas(ctx, ethereum.CallMsg{From: from.Address, To: &to, Value: wei})
	if err != nil {
		return err
	}
	tip := big.NewInt(params.GWei)
	feeCap := new(big.Int).Add(new(big.Int).Mul(head.BaseFee, big.NewInt(2)), tip)
	tx, err := types.SignNewTx(from.PrivateKey, types.LatestSignerForChainID(id), &types.DynamicFeeTx{
		ChainID: id, Nonce: nonce, To: &to, Value: wei, Gas: gas, GasFeeCap: feeCap, GasTipCap: tip,
	})
	if err != nil {
		return err
	}
	if err := chain.SendTransaction(ctx, tx); err != nil {
		return err
	}
	return await.Poll(ctx, func() (bool, error) {
		receipt, err := chain.TransactionReceipt(ctx, tx.Hash())
		return err == nil && receipt.Status == types.ReceiptStatusSuccessful, nil
	})
}
