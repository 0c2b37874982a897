package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// ForkStop is the prefix of a stop's reason if the account was stopped because its chain runs a
// fork that the leader did not know.
const ForkStop = "the chain runs an unknown fork"

// maxUnknownForks bounds the forks that an account remembers.
const maxUnknownForks = 32

// HasStoppedAtFork reports whether a fork has already stopped the account. Each fork stops an
// account only once, because it would otherwise stop the account again as soon as an operator
// resumed deposits.
func HasStoppedAtFork(a *fsmpb.Account, fork string) bool {
	return slices.Contains(a.GetUnknownForks(), truncate(fork))
}

// stopAtFork stops an account until an operator resumes deposits, because a fork can change what a
// deposit does.
func (w depositTxn) stopAtFork(a *fsmpb.Account, fork string) {
	if HasStoppedAtFork(a, fork) {
		return
	}
	a = proto.CloneOf(a)
	a.UnknownForks = append(a.UnknownForks, truncate(fork))
	a.UnknownForks = a.GetUnknownForks()[max(0, len(a.GetUnknownForks())-maxUnknownForks):]
	reason := ForkStop + ", " + fork +
		", which may change what a deposit does: upgrade Keysteward, then run keysteward deposits resume"
	w.addStop(a, reason, a.GetNextNonce())
}
