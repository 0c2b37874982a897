package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// ForkStop begins the reason of an account that was stopped because its chain runs a fork that the
// leader did not know.
const ForkStop = "the chain runs an unknown fork"

// maxUnknownForks bounds the forks that an account remembers.
const maxUnknownForks = 32

// HasStoppedAtFork reports whether a fork has stopped the account. It does so only once, so that
// resuming deposits lasts.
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
