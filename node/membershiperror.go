package node

import (
	"fmt"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// MembershipCode says why a membership change or a leadership transfer failed. The values are stable.
type MembershipCode string

// These are the codes of a [MembershipError].
const (
	// NotMember means that the cluster has no such member.
	NotMember MembershipCode = "not-a-member"
	// QuorumAtRisk means that too few of the remaining voters are reachable to form a majority.
	QuorumAtRisk MembershipCode = "quorum-at-risk"
	// LessTolerant means that the cluster would tolerate fewer failures, and that the change was not forced.
	LessTolerant MembershipCode = "less-tolerant"
	// CannotJoin means that the node cannot join in its present state.
	CannotJoin MembershipCode = "not-let-in"
	// NotCaughtUp means that the member is not ready to vote.
	NotCaughtUp MembershipCode = "not-caught-up"
	// CannotLead means that leadership could not be transferred to the named voter or, if none was named, to any voter.
	CannotLead MembershipCode = "can-not-lead"
	// MembersBusy means that another configuration change was made at the same time. The request can be repeated.
	MembersBusy MembershipCode = "members-busy"
)

// MembershipError says that a membership change or a leadership transfer failed. Detail tells the operator why, and what to
// do.
type MembershipError struct {
	Code   MembershipCode
	Detail string
}

// Error implements error.
func (k *MembershipError) Error() string { return string(k.Code) + ": " + k.Detail }

// MembershipErrorf returns a [MembershipError].
func MembershipErrorf(code MembershipCode, format string, args ...any) error {
	return &MembershipError{Code: code, Detail: fmt.Sprintf(format, args...)}
}

// Requester is the operator who requested a change, for the audit record.
type Requester struct {
	Caller    *fsmpb.Caller
	RequestID string
}

// Tolerance returns how many more voters can fail before the quorum is lost. voters is the total number of voters, and
// silent is the number that have already failed.
func Tolerance(voters, silent int) int { return max(0, voters-silent-(voters/2+1)) }
