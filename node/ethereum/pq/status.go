package pq

import (
	"bytes"
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// State says how far a validator is on its way through the Izar fork. The values are part of the
// API.
type State string

// These are the states. A key without a deposit is no validator, and has the empty state.
const (
	// NotNeeded is for a validator that is exiting, exited or slashed, or whose key is retired.
	NotNeeded State = "not-needed"
	// CannotTakePart is for a validator from which the chain would accept no request now.
	CannotTakePart State = "cannot-take-part"
	NoKey          State = "no-key"
	// Building means that the key is assigned or imported, and that its trees are not stored yet.
	Building State = "building"
	Built    State = "built"
	// InFile means that the request was written for the owner, and is not on the chain.
	InFile State = "in-file"
	// Sending means that the funding account is sending the request.
	Sending State = "sending"
	// Sent means that the contract has logged a request, which the finalized state does not have.
	Sent    State = "sent"
	Ignored State = "ignored"
	// Registered and Consolidates come from the finalized beacon state alone.
	Registered   State = "registered"
	Consolidates State = "consolidates"
)

// States lists the states in the order in which they are shown.
var States = []State{
	Registered, Consolidates, Sent, Sending, InFile, Built, Building, NoKey, Ignored, CannotTakePart, NotNeeded,
}

// IsFinal reports whether the finalized beacon state has the validator's last request.
func (s State) IsFinal() bool { return s == Registered || s == Consolidates }

// LacksFinal reports whether Izar would exit the validator, or may do so, although it is in use.
func (s State) LacksFinal() bool { return s != "" && s != NotNeeded && !s.IsFinal() }

// Status is where one validator stands.
type Status struct {
	State State
	// Request is the request to which the state refers, or nil.
	Request *fsmpb.PQRequest
	// Problem is the gravest problem, or nil. Detail completes its text, and can be empty. It names
	// only what the chain shows to everyone, or what belongs to the validator's pool.
	Problem *Problem
	Detail  string
}

// IsReady reports whether the validator's stake gets through Izar without any further step.
func (s Status) IsReady() bool {
	return s.State.IsFinal() && (s.Problem == nil || s.Problem == ReplacementIgnored)
}

// IsMissing reports whether the validator is in use, and not ready.
func (s Status) IsMissing() bool { return s.State != "" && s.State != NotNeeded && !s.IsReady() }

// ProblemText says what is wrong, worded like an error. It is empty without a problem.
func (s Status) ProblemText() string {
	switch {
	case s.Problem == nil:
		return ""
	case s.Detail == "":
		return s.Problem.Text
	}
	return s.Problem.Text + " (" + s.Detail + ")"
}

// StatusOf returns where a validator stands. For many validators, use one [Judge].
func StatusOf(view *fsm.View, k *fsmpb.Key) Status { return NewJudge(view).StatusOf(k) }

// Judge gives the validators of one view their status. It is not safe for concurrent use.
type Judge struct {
	view *fsm.View
	// incoming has the stake of each target's sources in gwei, once it has been summed up.
	incoming map[string]uint64
	targets  map[string]knownTarget
}

// NewJudge returns a judge of the view.
func NewJudge(view *fsm.View) *Judge {
	return &Judge{view: view, incoming: make(map[string]uint64), targets: make(map[string]knownTarget)}
}

// StatusOf returns where a validator stands.
func (j *Judge) StatusOf(k *fsmpb.Key) Status {
	switch {
	case !hasDeposit(k):
		return Status{}
	case RisksLockedStake(j.view, k):
		return Status{State: CannotTakePart, Problem: BLSCredentials}
	case k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED, isEnding(k):
		return Status{State: NotNeeded}
	}
	row := j.view.PQValidator(k.GetPubkey())
	s := j.stateOfRequest(row)
	if s.State == "" {
		return j.withoutRequest(k)
	}
	if request := DecidingRequest(j.view, row); len(request.GetTarget()) > 0 {
		s.Problem, s.Detail = j.problemOfConsolidation(k, request.GetTarget(), fsm.PQRequestOnChain(row) != nil)
	} else if request != nil {
		s.Problem = j.problemOfKey(k, request)
	}
	ignored := row.GetSent().GetIgnored()
	switch {
	case s.State == Ignored:
		s.Problem, s.Detail = RequestIgnored, ignored
	case row.GetIzarKey() != nil:
	case s.Problem == nil && s.State.IsFinal() && ignored != "" && !proto.Equal(s.Request, row.GetSent().GetRequest()):
		s.Problem, s.Detail = ReplacementIgnored, ignored
	}
	return s
}

// RisksLockedStake reports whether a validator of the cluster has BLS credentials. Its stake cannot
// be paid out, so an exit does not save it from Izar.
func RisksLockedStake(view *fsm.View, k *fsmpb.Key) bool {
	if credentials := view.CurrentCredentials(k); len(credentials) == 0 || credentials[0] != 0 {
		return false
	}
	isOthers := k.GetRetiredReason() == fsm.RetiredExported || k.GetRetiredReason() == fsm.RetiredForeign
	return hasDeposit(k) && !isOthers && k.GetValidatorStatus() != "withdrawal_done"
}

// HasWorkingRequest reports whether the chain has a request that takes the validator's stake through
// Izar for its owner. Replacing any other can do no harm, however late.
func HasWorkingRequest(view *fsm.View, pubkey []byte) bool {
	request := fsm.PQRequestOnChain(view.PQValidator(pubkey))
	if len(request.GetTarget()) == 0 {
		return request != nil
	}
	j := NewJudge(view)
	t := j.targetOf(request.GetTarget())
	if t.facts == nil {
		return true
	}
	mayHaveKey := len(t.sent.GetPublicKey()) > 0 || j.isUnread(t)
	return mayHaveKey && !t.facts.GetEnded() && bytes.Equal(t.facts.GetOwner(), view.OwnerOf(view.Key(pubkey)))
}

// DecidingRequest returns the request by which a validator's problems are judged, or nil. What the
// chain has comes first, because a replacement may never be sent. The row may be nil.
func DecidingRequest(view *fsm.View, row *fsmpb.PQValidator) *fsmpb.PQRequest {
	if onChain := fsm.PQRequestOnChain(row); onChain != nil {
		return onChain
	}
	return cmp.Or(requestInFlight(view, row), fsm.PQRequestInFile(row))
}

// requestInFlight saves the lookups for a validator whose requests the cluster has never sent.
func requestInFlight(view *fsm.View, row *fsmpb.PQValidator) *fsmpb.PQRequest {
	if row.GetIssued().GetStakeChange() == "" {
		return nil
	}
	return view.PQRequestInFlight(row)
}

// stateOfRequest returns the empty state if the validator has no request. A request that replaces a
// final one voids it until the replacement is final too, so it decides the state. A file does not.
func (j *Judge) stateOfRequest(row *fsmpb.PQValidator) Status {
	if row == nil {
		return Status{}
	}
	if key := row.GetIzarKey(); key != nil {
		return Status{State: Registered, Request: key}
	}
	inFlight := requestInFlight(j.view, row)
	onChain := fsm.PQRequestOnChain(row)
	switch {
	case inFlight != nil && !proto.Equal(inFlight, onChain):
		return Status{State: Sending, Request: inFlight}
	case onChain != row.GetRegistered() && !proto.Equal(onChain, row.GetRegistered()):
		return Status{State: Sent, Request: onChain}
	case len(onChain.GetTarget()) > 0:
		return Status{State: Consolidates, Request: onChain}
	case onChain != nil:
		return Status{State: Registered, Request: onChain}
	case fsm.PQRequestInFile(row) != nil:
		return Status{State: InFile, Request: fsm.PQRequestInFile(row)}
	case row.GetSent() != nil:
		return Status{State: Ignored, Request: row.GetSent().GetRequest()}
	}
	return Status{}
}

func (j *Judge) withoutRequest(k *fsmpb.Key) Status {
	key := j.view.PQKeyOf(k.GetPubkey())
	switch {
	case fsm.HasPQSecret(key) && key.GetTrees() != nil:
		return Status{State: Built}
	case fsm.HasPQSecret(key):
		return Status{State: Building}
	case k.GetValidatorStatus() == "":
		return Status{State: CannotTakePart, Problem: NotOnChain}
	}
	return Status{State: NoKey}
}

func (j *Judge) problemOfKey(k *fsmpb.Key, request *fsmpb.PQRequest) *Problem {
	key := j.view.PQKeyOf(k.GetPubkey())
	trees := key.GetTrees()
	switch {
	case trees == nil || !bytes.Equal(trees.GetPublicKey(), request.GetPublicKey()):
		return KeyMissing
	case len(request.GetVrfRoot()) > 0 && !bytes.Equal(trees.GetVrfRoot(), request.GetVrfRoot()):
		// From Izar on, not every beacon node shows the root.
		return VRFRootDiffers
	case !fsm.HasPQSecret(key):
		return KeyMissing
	}
	return nil
}

// hasDeposit reports whether the key is a validator, or is about to become one.
func hasDeposit(k *fsmpb.Key) bool {
	if k.GetValidatorStatus() != "" {
		return true
	}
	state, check := k.GetState(), k.GetDepositCheck()
	isUnpaid := state == fsmpb.KeyState_KEY_STATE_GENERATED || state == fsmpb.KeyState_KEY_STATE_OFFERED
	isNotFound := check == fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING || check == fsmpb.DepositCheck_DEPOSIT_CHECK_WAIVED
	return !isUnpaid && !isNotFound
}

// isEnding reports whether the chain has shown the validator as exiting, exited or slashed. The key
// may be nil.
func isEnding(k *fsmpb.Key) bool {
	switch k.GetValidatorStatus() {
	case "", "pending_initialized", "pending_queued", "active_ongoing":
		return fsm.IsEndingReason(k.GetRetiredReason())
	}
	return true
}
