package deposits

import (
	"cmp"
	"math/big"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
)

// gasInterval is the minimum time between status updates in which only the gas price has changed.
// That price changes with every block.
const gasInterval = 10 * time.Minute

// maxCost returns the maximum cost of a key's deposit in wei: the amount plus the gas limit at the
// fee cap.
func (it *depositIteration) maxCost(k *fsmpb.Key, f fees) *big.Int {
	wei := new(big.Int).Mul(f.capWei, big.NewInt(gasLimit))
	return wei.Add(wei, chain.GweiToWei(it.amountOf(k)))
}

// amountOf returns the amount of a key's deposit in gwei.
func (it *depositIteration) amountOf(k *fsmpb.Key) uint64 {
	return cmp.Or(it.session.View().TermsOf(k).GetAmountGwei(), it.cfg.AmountGwei)
}

// countFunds returns the balance and the expected costs, or nil if this iteration did not read the
// chain.
func (it *depositIteration) countFunds() (*fsmpb.Funds, error) {
	cfg := it.cfg
	//nolint:gosec // checked against MaxPerDay's bounds
	funds := &fsmpb.Funds{MaxPerDay: uint32(cfg.MaxPerDay), DepositsOff: cfg.Off}
	if !cfg.Pays() {
		return funds, nil
	}
	if it.chain.balance == nil {
		return nil, nil
	}
	view := it.session.View() // The current view includes what this iteration has signed.
	reserved, err := it.reservedWei(view)
	if err != nil {
		return nil, err
	}
	waiting := 0
	cost := new(big.Int)
	fees := feesOf(it.chain, cfg.feeLimit(gasLimit))
	for d := range view.ToSign() {
		waiting++
		cost.Add(cost, it.maxCost(view.Key(d.GetPubkey()), fees))
	}
	missing := new(big.Int).Add(cost, reserved)
	missing = maxBig(missing.Sub(missing, it.chain.balance), new(big.Int))
	address := cfg.Funding.Address()
	funds.ChainId = cfg.Network.ChainID
	funds.Account = address[:]
	funds.Block = uint64(it.chain.Head.Number)
	funds.BalanceWei = it.chain.balance.String()
	funds.GasPriceWei = it.chain.gasPrice().String()
	funds.InFlightWei = reserved.String()
	funds.MissingWei = missing.String()
	funds.WaitingWei = cost.String()
	funds.Waiting = uint64(waiting)
	it.metrics.setFunds(address.Hex(), it.chain.balance, it.chain.gasPrice(), reserved, cost, missing)
	return funds, nil
}

// gasPrice estimates the gas price of the next block in wei.
func (w chainView) gasPrice() *big.Int { return new(big.Int).Add(w.Head.BaseFee.ToInt(), w.tip) }

// countInterval is the minimum time between updates of the number of waiting deposits.
const countInterval = 2 * time.Second

// fundsChanged reports whether the funds have changed enough to justify an entry in the Raft log.
// That depends on which fields have changed, and on the time since the last entry.
func fundsChanged(old, now *fsmpb.Funds, since time.Duration) bool {
	if now == nil {
		return false
	}
	was := proto.CloneOf(old)
	is := proto.CloneOf(now)
	if was == nil {
		return true
	}
	for _, f := range []*fsmpb.Funds{was, is} {
		f.Block = 0
		f.WallMs = 0
	}
	if proto.Equal(was, is) {
		return false
	}
	// Operators check the balance once all transactions are included, so this change is recorded
	// without the usual long delay.
	settled := is.GetInFlightWei() == "0" && was.GetInFlightWei() != "0"
	countIsDue := (settled || was.GetWaiting() != is.GetWaiting()) && since >= countInterval
	flagsChanged := was.GetMaxPerDay() != is.GetMaxPerDay() ||
		was.GetDepositsOff() != is.GetDepositsOff()
	if flagsChanged || since >= gasInterval || countIsDue {
		return true
	}
	for _, f := range []*fsmpb.Funds{was, is} {
		f.GasPriceWei = ""
		f.WaitingWei = ""
		f.MissingWei = ""
	}
	return since >= detailInterval && !proto.Equal(was, is)
}

// hasRequests reports whether a deposit waits to be signed or a request waits for keys.
func hasRequests(view *fsm.View) bool {
	for range view.ToSign() {
		return true
	}
	return view.Shortfall() > 0
}
