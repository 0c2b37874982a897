package deposits

import (
	"cmp"
	"fmt"
	"math/big"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/params"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/format"
)

const (
	// gasLimit is the gas limit of a deposit. Because of the contract's Merkle tree, the cost
	// depends on the number of earlier deposits. It ranges from 65,000 to 166,000 gas, and is
	// 261,000 for the contract's first deposit.
	gasLimit = 400_000
	// maxEstimate is the highest gas estimate that is accepted. It leaves a margin below gasLimit,
	// because the cost can rise if other deposits are included before this one.
	maxEstimate = 350_000
	// minTip is the minimum tip in wei per gas. Execution clients reject transactions without a
	// tip.
	minTip = params.GWei
	// maxTransactionFee is the highest gas limit times fee cap, in wei, that go-ethereum, Reth and
	// Erigon accept by default. They refuse a transaction above it however low the base fee is, and
	// its nonce would block all later transactions of the account.
	maxTransactionFee = params.Ether
)

// quantity is a number in the hexadecimal format of JSON-RPC.
type quantity = hexutil.Uint64

// fees are in wei per gas (EIP-1559).
type fees struct {
	capWei, tipWei *big.Int
}

// feeLimit is the highest fee cap that a transaction may have.
type feeLimit struct {
	wei *big.Int
	// advice names the limit and says what to do, for a message.
	advice string
}

// feeLimit returns the limit for a transaction with this gas limit. It is MaxFeeWei, or less if the
// transaction would otherwise reach maxTransactionFee.
func (c Config) feeLimit(gas uint64) feeLimit {
	configured := new(big.Int).SetUint64(c.MaxFee())
	accepted := new(big.Int).SetUint64((maxTransactionFee - 1) / gas)
	if accepted.Cmp(configured) < 0 {
		return feeLimit{accepted, "the 1 ETH that most execution clients allow for the gas of one transaction: " +
			"wait for lower fees"}
	}
	return feeLimit{configured, fmt.Sprintf("--max-fee-gwei %s: wait for lower fees or raise the limit",
		format.Gwei(configured))}
}

// isOverpriced reports whether execution clients refuse an attempt because of maxTransactionFee.
// Only older versions signed such attempts.
func isOverpriced(a *fsmpb.Attempt, gas uint64) bool {
	return a.GetFeeCapWei() > maxTransactionFee/gas
}

// feesNow returns the fees for a new transaction. They are high enough even if the base fee
// doubles, unless the limit forbids that. It returns a reason to wait if the limit does not cover
// the current base fee and tip.
func feesNow(onChain chainView, limit feeLimit) (fees, *waiting.Reason) {
	f := feesOf(onChain, limit)
	if need := new(big.Int).Add(f.tipWei, onChain.Head.BaseFee.ToInt()); need.Cmp(limit.wei) > 0 {
		return fees{}, waiting.For(waiting.FeeCapReached,
			"a transaction needs %s gwei per gas, which exceeds %s", format.Gwei(need), limit.advice)
	}
	return f, nil
}

// feesOf returns the fees for a new transaction. The fee cap is twice the base fee plus the tip,
// but at most the limit, even if that is too low for inclusion.
func feesOf(onChain chainView, limit feeLimit) fees {
	tip := maxBig(onChain.tip, big.NewInt(minTip))
	capWei := new(big.Int).Lsh(onChain.Head.BaseFee.ToInt(), 1)
	return fees{capWei: minBig(capWei.Add(capWei, tip), limit.wei), tipWei: tip}
}

// affordableKeys returns as many keys from the start of the list as the funding account can pay
// for. The cost of transactions that are signed but not yet included is set aside first.
func (it *depositIteration) affordableKeys(keys []*fsmpb.Key, f fees) ([]*fsmpb.Key, error) {
	reserved, err := it.reservedWei(it.session.View())
	if err != nil {
		return nil, err
	}
	n := 0
	need := new(big.Int).Set(reserved)
	for _, k := range keys {
		if need.Add(need, it.maxCost(k, f)).Cmp(it.chain.balance) <= 0 {
			n++
		}
	}
	if n < len(keys) {
		missing := need.Sub(need, it.chain.balance)
		it.addReason(waiting.For(waiting.InsufficientFunds,
			"funding account %s has %s ETH, of which deposits in flight need %s ETH: "+
				"add %s ETH for the next %d deposits",
			it.cfg.Funding.Address(), format.ETH(it.chain.balance), format.ETH(reserved),
			format.ETH(missing), len(keys)))
	}
	return keys[:n], nil
}

// reservedWei returns the maximum cost, in wei, of the transactions that are not yet included.
func (it *depositIteration) reservedWei(view *fsm.View) (*big.Int, error) {
	sum := new(big.Int)
	for _, d := range openTransactions(view) {
		attempts := d.GetAttempts()
		if !it.isOwnTransaction(d) || attempts[0].GetNonce() < it.chain.latest {
			continue
		}
		highest := new(big.Int)
		for _, a := range attempts {
			var tx types.Transaction
			if err := tx.UnmarshalBinary(a.GetRaw()); err != nil {
				return nil, fmt.Errorf("decode the logged transaction of %s: %w", describeTransaction(d), err)
			}
			if cost := tx.Cost(); cost.Cmp(highest) > 0 {
				highest = cost
			}
		}
		sum.Add(sum, highest)
	}
	return sum, nil
}

func estimateGasCall(cfg Config, pay payment, result *quantity) rpc.BatchElem {
	return rpc.BatchElem{Method: "eth_estimateGas", Result: result, Args: []any{map[string]any{
		"from": cfg.Funding.Address(), "to": pay.to,
		"value": (*hexutil.Big)(pay.wei), "input": hexutil.Bytes(pay.input),
	}}}
}

// MaxFee returns MaxFeeWei or its default.
func (c Config) MaxFee() uint64 { return cmp.Or(c.MaxFeeWei, DefaultMaxFeeGwei*params.GWei) }

// KeyCost estimates the balance in wei that one more deposit needs at the given gas price in wei.
// Like the fees of a real deposit, the estimate allows the base fee to double.
func (c Config) KeyCost(gasPrice *big.Int) *big.Int {
	fee := minBig(new(big.Int).Lsh(gasPrice, 1), c.feeLimit(gasLimit).wei)
	wei := new(big.Int).Mul(fee, big.NewInt(gasLimit))
	return wei.Add(wei, chain.GweiToWei(c.AmountGwei))
}
