package events

import (
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
)

// Steps are the times of a deposit's steps; zero if a step is not reached, or was before feature level 4.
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
