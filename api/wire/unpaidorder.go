package wire

import (
	"cmp"
	"fmt"
	"math/big"

	"github.com/keysteward/keysteward/node/format"
)

// String describes the order, a set of deposits that are not signed yet, for the operator who
// decides whether to pay it.
func (o UnpaidOrder) String() string {
	const gweiPlaces = format.ETHDigits - format.GweiDigits
	each := big.NewInt(o.AmountGwei)
	total := new(big.Int).Mul(each, big.NewInt(int64(o.Keys)))
	return fmt.Sprintf("pool %s, %s of %s ETH (%s ETH in all), withdrawals to %s",
		o.Pool, format.Plural(o.Keys, "deposit"),
		format.Decimal(each, gweiPlaces), format.Decimal(total, gweiPlaces),
		cmp.Or(o.WithdrawalAddress, "BLS keys of the seed"))
}
