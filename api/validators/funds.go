package validators

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// fundsOf converts the status of the funding account to its API type. If the leader has not read
// the account yet, it returns the zero value, which is omitted from JSON.
func fundsOf(f *fsmpb.Funds) wire.Funds {
	if len(f.GetAccount()) == 0 {
		return wire.Funds{}
	}
	return wire.Funds{
		ChainID: httpserver.Int(f.GetChainId()), Account: httpserver.Hex(f.GetAccount()),
		BalanceWei: f.GetBalanceWei(), GasPriceWei: f.GetGasPriceWei(), InFlightWei: f.GetInFlightWei(),
		Waiting: httpserver.Int(f.GetWaiting()), WaitingWei: f.GetWaitingWei(), MissingWei: f.GetMissingWei(),
		Block: httpserver.Int(f.GetBlock()), At: httpserver.Time(f.GetWallMs()),
	}
}

// PaceOf returns the leader's limits on new deposits, and how many deposits count toward the daily
// limit so far.
func PaceOf(view *fsm.View) wire.Pace {
	f := view.DepositStatus().GetFunds()
	p := wire.Pace{Off: f.GetDepositsOff(), MaxPerDay: int64(f.GetMaxPerDay())}
	for range view.SignedToday() {
		p.SignedToday++
	}
	return p
}

func sparesOf(s fsm.Spares) wire.Spares {
	return wire.Spares{Wanted: s.Wanted, Free: s.Free, OnTheirWay: s.OnTheirWay, Planned: s.Planned}
}
