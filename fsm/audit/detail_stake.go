package audit

import (
	"fmt"
	"strings"
)

const (
	// ActionPlanStake is the action of a record whose detail is a [StakePlan].
	ActionPlanStake = "stake.plan"
	// ActionFinishStake is the action of a record whose detail is a [StakeResult].
	ActionFinishStake = "stake.finish"
)

// StakePlan is a stake change that a caller has ordered.
type StakePlan struct {
	// ID is the caller's name for the change. The API allows no spaces in it.
	ID string
	// Kind is the name of a protobuf value, such as "KIND_TOP_UP".
	Kind       string
	AmountGwei uint64
	// Target is the public key into which a consolidation moves the stake.
	Target []byte
}

// String returns the stored form.
func (p StakePlan) String() string {
	return fmt.Sprintf("%s: %s gwei=%d target=%x", p.ID, p.Kind, p.AmountGwei, p.Target)
}

// ParseStakePlan reverses [StakePlan.String].
func ParseStakePlan(detail string) (p StakePlan, ok bool) {
	var f fieldReader
	p.ID, f.rest, _ = strings.Cut(detail, ": ")
	p.Kind = f.word()
	p.AmountGwei = f.number("gwei")
	p.Target = f.bytes("target")
	if f.failed {
		return StakePlan{}, false
	}
	return p, true
}

// StakeResult says how the [StakePlan] with the same ID has ended.
type StakeResult struct {
	ID string
	// State is the name of a protobuf value, such as "STATE_FINAL".
	State  string
	TxHash []byte
	// Reason is free text, which can quote an execution client.
	Reason string
}

// String returns the stored form.
func (r StakeResult) String() string {
	return fmt.Sprintf("%s: %s transaction=%x %s", r.ID, r.State, r.TxHash, r.Reason)
}

// ParseStakeResult reverses [StakeResult.String].
func ParseStakeResult(detail string) (r StakeResult, ok bool) {
	var f fieldReader
	r.ID, f.rest, _ = strings.Cut(detail, ": ")
	r.State = f.word()
	r.TxHash = f.bytes("transaction")
	r.Reason = f.rest
	if f.failed {
		return StakeResult{}, false
	}
	return r, true
}
