package deposits

import (
	"cmp"
	"math/big"

	"github.com/ethereum/go-ethereum/params"

	"github.com/keysteward/keysteward/node/ethereum/chain"
)

// MaxFee returns MaxFeeWei or its default.
func (c Config) MaxFee() uint64 { return cmp.Or(c.MaxFeeWei, DefaultMaxFeeGwei*params.GWei) }

// KeyCost estimates the balance in wei that one more deposit needs at the given gas price in wei. Like the fees of a real
// deposit, the estimate allows the base fee to double.
func (c Config) KeyCost(gasPrice *big.Int) *big.Int {
	fee := minBig(new(big.Int).Lsh(gasPrice, 1), new(big.Int).SetUint64(c.MaxFee()))
	wei := new(big.Int).Mul(fee, big.NewInt(gasLimit))
	return wei.Add(wei, chain.GweiToWei(c.AmountGwei))
}
