package duty

import (
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Duty says how certain it is that a key has to attest. The values rise with the certainty.
type Duty uint8

const (
	// None means that the key is known to have no duty.
	None Duty = iota
	// Occasional is for a key after the Izar fork. It attests only in the epochs whose attesting set
	// has it, which for most validators is about once a day.
	Occasional
	// Unproven is for a key that has never attested, and whose status no beacon node has reported.
	Unproven
	// Likely is for a key that should attest, although one epoch without a signature does not prove
	// a miss: the key may just have exited, or the cluster has no reliable signature of it.
	Likely
	// Certain means that an epoch without an attestation is a missed one.
	Certain
)

// These excuses say why a key has no duty.
const (
	WhyNotActive = "not-active"
	WhyExited    = "exited"
	// WhyImported means that the key was still in the quarantine that follows its import, so its
	// duties were not the cluster's.
	WhyImported = "imported"
)

// These excuses say what kept a key from its duty, so that its pod is not at fault.
const (
	WhyRestore = "restore"
	WhyOutage  = "outage"
	WhyPaused  = "paused"
	// WhyChain means that the chain lacks the votes of all other validators too.
	WhyChain = "chain"
	// WhyStarting means that the key had just got its pod or pool, or left a quarantine or a pause.
	WhyStarting = "starting"
)

// IsExcuse reports whether the reason for a missed duty clears the key's pod.
func IsExcuse(why string) bool {
	switch why {
	case WhyRestore, WhyOutage, WhyPaused, WhyChain, WhyStarting:
		return true
	}
	return false
}

// Situation is what is known about a key in some period. The zero value is a key at the remote
// signer about which nothing is known.
type Situation struct {
	// IsPending, IsActive, IsExiting and HasExited come from the validator's last known status. An
	// exiting validator is active too.
	IsPending, IsActive, IsExiting, HasExited bool
	// HasSigned means that the signing history has an attestation. A watermark is none.
	HasSigned bool
	// MayHaveSignedElsewhere means that the history may lack the key's latest signatures.
	MayHaveSignedElsewhere bool

	IsBeforeGenesis, IsAfterIzar bool
	// IsChainRead means that the cluster would know the key's validator, if it had one.
	IsChainRead bool
	// IsOnDutyList means that the chain has assigned the duty to the key.
	IsOnDutyList bool

	HasKeystore, HasNoPod bool

	IsInImportQuarantine, IsInRestore, IsInOutage, IsPaused, IsChainWithoutVotes, IsStarting bool
}

// Expectation says what is expected of a key. Excuse is empty if nothing excuses it.
type Expectation struct {
	Duty   Duty
	Excuse string
}

// IsActive reports whether the key's validator has to attest in every epoch, as far as is known.
func (e Expectation) IsActive() bool { return e.Duty >= Likely }

// IsDue reports whether a working pod would attest with the key.
func (e Expectation) IsDue() bool { return e.IsActive() && e.Excuse == "" }

// Expect says whether a key has to attest, and what excuses it.
func Expect(s Situation) Expectation {
	var d Duty
	switch {
	case s.IsInImportQuarantine:
		return Expectation{None, WhyImported}
	case s.IsOnDutyList:
		d = Certain
	case s.HasExited:
		return Expectation{None, WhyExited}
	case s.IsBeforeGenesis:
		return Expectation{None, WhyNotActive}
	case s.IsPending && (!s.HasSigned || s.MayHaveSignedElsewhere):
		// Only the cluster's own signature outweighs this status, which can be outdated.
		return Expectation{None, WhyNotActive}
	case s.IsAfterIzar:
		d = Occasional
	case s.HasSigned && !s.IsExiting && !s.MayHaveSignedElsewhere:
		d = Certain
	case s.HasSigned, s.IsActive:
		d = Likely
	case s.IsChainRead:
		return Expectation{None, WhyNotActive}
	default:
		d = Unproven
	}
	return Expectation{d, s.excuse()}
}

func (s Situation) excuse() string {
	needsSigner := !s.HasKeystore && !s.HasNoPod
	switch {
	case s.IsInRestore && !s.HasKeystore:
		return WhyRestore
	case s.IsInOutage && needsSigner:
		return WhyOutage
	case s.IsPaused && needsSigner:
		return WhyPaused
	case s.IsChainWithoutVotes:
		return WhyChain
	case s.IsStarting:
		return WhyStarting
	}
	return ""
}

// situationOf returns what the state says about a key's validator and signatures. history is the
// key's signing history.
func situationOf(view *fsm.View, k *fsmpb.Key, history *fsmpb.SigningHistory) Situation {
	status := k.GetValidatorStatus()
	return Situation{
		IsPending:              strings.HasPrefix(status, "pending"),
		IsActive:               strings.HasPrefix(status, "active"),
		IsExiting:              fsm.HasExitEpoch(k) || view.SubmittedExit(k.GetPubkey()) != nil,
		HasExited:              fsm.HasExited(k),
		IsAfterIzar:            view.IsAfterIzar(),
		HasSigned:              lastSigned(history) != nil,
		MayHaveSignedElsewhere: history.GetUnknown(),
	}
}

// OfKey says what is expected of a key now, if a pod has it at the remote signer. It does not
// consider the pauses of single pods.
func OfKey(view *fsm.View, pubkey []byte) Expectation {
	s := situationOf(view, view.Key(pubkey), view.SigningHistory(pubkey))
	s.IsPaused = view.RefusePaused(nil, pubkey) != nil
	return Expect(s)
}

// AttestedSince reports whether the key has signed an attestation for this epoch or a later one.
func AttestedSince(view *fsm.View, pubkey []byte, epoch uint64) bool {
	last := lastSigned(view.SigningHistory(pubkey))
	return last != nil && last.GetTarget() >= epoch
}

// lastSigned returns a history's last attestation. It returns nil for a watermark, which has no
// signing root.
func lastSigned(h *fsmpb.SigningHistory) *fsmpb.SignedAttestation {
	if len(h.GetAttestation().GetSigningRoot()) == 0 {
		return nil
	}
	return h.GetAttestation()
}
