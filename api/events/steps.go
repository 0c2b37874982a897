package events

import (
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
)

// Steps has the time of each step of a deposit. A time is zero if the step has not happened, or if
// it happened before the cluster reached feature level 4.
type Steps struct{ Planned, Signed, Sent, Replaced, Included, Final time.Time }

// DepositSteps returns the times of the key's deposit.
func (*Service) DepositSteps(view *fsm.View, pubkey []byte) Steps {
	d := view.Deposit(pubkey)
	at := httpserver.Time
	return Steps{
		Planned: at(d.GetPlannedWallMs()), Signed: at(d.GetSignedWallMs()), Sent: at(d.GetSentWallMs()),
		Replaced: at(d.GetReplacedWallMs()), Included: at(d.GetMinedWallMs()), Final: at(d.GetFinalWallMs()),
	}
}
