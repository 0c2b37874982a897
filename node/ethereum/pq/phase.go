package pq

// Phase says how near the end of registration is. The zero value means that there is time, or that
// Izar is not scheduled.
type Phase int

// These are the phases, in the order of time.
const (
	PhaseOpen Phase = iota
	// PhaseLate has the last epochs before registration is expected to close.
	PhaseLate
	// PhaseOverdue means that registration is expected to have closed. No standard has fixed that
	// time (EIP-8588), so only the contract knows whether it has.
	PhaseOverdue
	// PhaseClosed means that no new request can be finalized before Izar.
	PhaseClosed
	// PhaseUnknown means that no beacon node has reported the chain's forks.
	PhaseUnknown
)

// RegistrationGap is how many epochs before Izar registration is assumed to close.
const RegistrationGap = overdueEpochs

// These are distances from the Izar fork, in epochs.
const (
	lateEpochs    = overdueEpochs + 32
	overdueEpochs = 1000
	closedEpochs  = 3
)

// PhaseBefore returns the phase that many epochs before Izar. The number is negative after it.
func PhaseBefore(epochs int64) Phase {
	switch {
	case epochs < closedEpochs:
		return PhaseClosed
	case epochs < overdueEpochs:
		return PhaseOverdue
	case epochs < lateEpochs:
		return PhaseLate
	}
	return PhaseOpen
}

// Forbids returns why a request must not be sent in this phase, or "". A first request can only
// help. One that replaces a working one voids it, and the end may come between a target and its sources.
func (p Phase) Forbids(replaces bool) string {
	switch {
	case p == PhaseClosed:
		return "registration has closed: no new request can be finalized before the Izar fork"
	case replaces && p != PhaseOpen:
		return "registration is about to close, and replacing a request now could leave the validator with " +
			"none: the request on the chain stays, and takes the stake through Izar"
	}
	return ""
}
