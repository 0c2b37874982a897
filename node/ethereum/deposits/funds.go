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

// gasInterval is the minimum time between updates of only the gas price, which changes with every
// block.
const gasInterval = 10 * time.Minute

// maxCost returns the maximum cost of a key's deposit in wei: amount, and gas at the maximum fee.
func (p *pass) maxCost(k *fsmpb.Key, f fees) *big.Int {
	wei := new(big.Int).Mul(f.capWei, big.NewInt(gasLimit))
	return wei.Add(wei, chain.GweiToWei(p.amountOf(k)))
}

// amountOf returns the gwei of a key's deposit.
func (p *pass) amountOf(k *fsmpb.Key) uint64 {
	return cmp.Or(p.session.View().TermsOf(k).GetAmountGwei(), p.cfg.AmountGwei)
}

// countFunds returns the balance and the expected costs, or nil if this pass did not read the
// chain.
func (p *pass) countFunds() (*fsmpb.Funds, error) {
	cfg := p.cfg
	funds := &fsmpb.Funds{MaxPerDay: uint32(cfg.MaxPerDay), DepositsOff: cfg.Off} //nolint:gosec // checked against MaxPerDay's bounds
	if !cfg.Pays() {
		return funds, nil
	}
	if p.chain.balance == nil {
		return nil, nil
	}
	view := p.session.View() // includes what this pass has signed
	reserved, err := p.reserved(view)
	if err != nil {
		return nil, err
	}
	waiting := 0
	cost := new(big.Int)
	fees := feesOf(p.chain, cfg.MaxFeeWei)
	for d := range view.ToSign() {
		waiting++
		cost.Add(cost, p.maxCost(view.Key(d.GetPubkey()), fees))
	}
	missing := new(big.Int).Add(cost, reserved)
	missing = maxBig(missing.Sub(missing, p.chain.balance), new(big.Int))
	address := cfg.Funding.Address()
	funds.ChainId = cfg.Network.ChainID
	funds.Account = address[:]
	funds.Block = uint64(p.chain.Head.Number)
	funds.BalanceWei = p.chain.balance.String()
	funds.GasPriceWei = p.chain.gasPrice().String()
	funds.InFlightWei = reserved.String()
	funds.MissingWei = missing.String()
	funds.WaitingWei = cost.String()
	funds.Waiting = uint64(waiting)
	p.metrics.setFunds(address.Hex(), p.chain.balance, p.chain.gasPrice(), reserved, cost, missing)
	return funds, nil
}

// gasPrice is an estimate for the next block.
func (w chainView) gasPrice() *big.Int { return new(big.Int).Add(w.Head.BaseFee.ToInt(), w.tip) }

// countInterval is the minimum time between updates of the number of waiting deposits.
const countInterval = 2 * time.Second

// fundsChanged reports whether the summary is worth a log entry, which depends on what has
// changed and on the time since the last one.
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
	settled := is.GetInFlightWei() == "0" && was.GetInFlightWei() != "0" // people check the balance then
	if was.GetMaxPerDay() != is.GetMaxPerDay() || was.GetDepositsOff() != is.GetDepositsOff() || since >= gasInterval ||
		(settled || was.GetWaiting() != is.GetWaiting()) && since >= countInterval {
		return true
	}
	for _, f := range []*fsmpb.Funds{was, is} {
		f.GasPriceWei = ""
		f.WaitingWei = ""
		f.MissingWei = ""
	}
	return since >= detailInterval && !proto.Equal(was, is)
}

// hasRequests reports whether deposits or requests wait.
func hasRequests(view *fsm.View) bool {
	for range view.ToSign() {
		return true
	}
	return view.Shortfall() > 0
}
