package figures

import (
	"math"
	"math/big"
	"strconv"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Money describes the funding account. keyCost returns the cost of one more deposit at a gas price,
// and can be nil.
func Money(f *fsmpb.Funds, keyCost func(*big.Int) *big.Int, maxFeeWei uint64) wire.Money {
	if len(f.GetAccount()) == 0 {
		return wire.Money{}
	}
	left := new(big.Int).Sub(facts.ParseWei(f.GetBalanceWei()), facts.ParseWei(f.GetInFlightWei()))
	if left.Sign() < 0 {
		left.SetInt64(0)
	}
	m := wire.Money{
		Account:     httpserver.Hex(f.GetAccount()),
		BalanceWei:  f.GetBalanceWei(),
		InFlightWei: f.GetInFlightWei(),
		WaitingWei:  f.GetWaitingWei(),
		MissingWei:  f.GetMissingWei(),
		LeftWei:     left.String(),
		GasPriceWei: f.GetGasPriceWei(),
		At:          httpserver.Time(f.GetWallMs()),
	}
	if keyCost == nil {
		return m
	}
	m.MaxFeeWei = strconv.FormatUint(maxFeeWei, 10)
	if left.Sub(left, facts.ParseWei(f.GetWaitingWei())).Sign() > 0 {
		// On a test chain, the balance can be so large that the number of keys overflows.
		m.KeysLeft = math.MaxInt64
		if left.Div(left, keyCost(facts.ParseWei(f.GetGasPriceWei()))).IsInt64() {
			m.KeysLeft = left.Int64()
		}
	}
	return m
}
