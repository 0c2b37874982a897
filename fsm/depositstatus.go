package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// setDepositStatus records why deposits wait, since when, and the funding account's balance.
func (w *entryTxn) setDepositStatus(c *fsmpb.SetDepositStatus) Result {
	if no := checkFunds(c.GetFunds()); no != nil {
		return Result{Refusal: no}
	}
	old := w.depositStatus()
	s := &fsmpb.DepositStatus{
		Code: c.GetCode(), Detail: c.GetDetail(), SinceWallMs: w.cmd.GetWallMs(),
		Funds: old.GetFunds(), SpareKeys: old.GetSpareKeys(),
	}
	if f := c.GetFunds(); f != nil {
		s.Funds = proto.CloneOf(f)
		if s.Funds.WallMs = old.GetFunds().GetWallMs(); !proto.Equal(s.GetFunds(), old.GetFunds()) {
			s.Funds.WallMs = w.cmd.GetWallMs()
		}
	}
	if old.GetCode() == s.GetCode() {
		s.SinceWallMs = old.GetSinceWallMs()
		if old != nil && old.GetDetail() == s.GetDetail() && proto.Equal(s.GetFunds(), old.GetFunds()) {
			return Result{} // wake no watcher
		}
	}
	mustInsert(w.txn, tableStatus, s)
	return Result{}
}

func (w *entryTxn) depositStatus() *fsmpb.DepositStatus {
	return first[*fsmpb.DepositStatus](w.txn, tableStatus, []byte{0})
}

// maxWeiDigits is the longest amount in wei: 256 bits have 78 digits.
const maxWeiDigits = 78

func checkFunds(f *fsmpb.Funds) *Refusal {
	if n := len(f.GetAccount()); n != 0 && n != 20 {
		return refuseAddressInvalid(n)
	}
	for _, wei := range []string{f.GetBalanceWei(), f.GetGasPriceWei(), f.GetInFlightWei(), f.GetWaitingWei(), f.GetMissingWei()} {
		if len(wei) > maxWeiDigits {
			return refuseAmountTooLong(len(wei))
		}
		for _, r := range wei {
			if r < '0' || r > '9' {
				return refuseAmountInvalid(wei)
			}
		}
	}
	return nil
}
