// Package signinhealth records why people cannot sign in at one node. Package signin finds the
// failures, and package overview reports those of all members.
package signinhealth

import (
	"maps"
	"sync"
	"time"
)

// Cause is a fault that no person who signs in can produce or repair.
type Cause string

// These are the causes, in the order in which a sign-in meets them.
const (
	Unreachable    Cause = "unreachable"
	WrongIssuer    Cause = "wrong-issuer"
	ClientRejected Cause = "client-rejected"
	ExchangeFails  Cause = "exchange-fails"
	InvalidToken   Cause = "invalid-token"
	UserInfoFails  Cause = "userinfo-fails"
	// AddressSuspended means that UserInfo gave no email address to compare with those of suspended
	// people.
	AddressSuspended Cause = "address-suspended"
)

// Failure is a cause that has not ended yet.
type Failure struct {
	// Detail is one short line without secrets.
	Detail string    `json:"detail"`
	Since  time.Time `json:"since"`
	Last   time.Time `json:"last"`
	// Checked is set if the node can reproduce the failure, and so notices when it ends. Any other
	// failure ends only when a person's sign-in gets past it.
	Checked bool `json:"checked,omitempty"`
}

// Report is what a member tells the others. Members of different versions exchange it, so its JSON
// must stay compatible.
type Report struct {
	Failures map[Cause]Failure `json:"failures,omitempty"`
	// Passed says when a sign-in last got past each cause.
	Passed map[Cause]time.Time `json:"passed,omitempty"`
}

// Record holds one node's failures. It is safe for concurrent use.
type Record struct {
	mu     sync.Mutex
	report Report
}

// NewRecord returns a record without failures.
func NewRecord() *Record {
	return &Record{report: Report{Failures: make(map[Cause]Failure), Passed: make(map[Cause]time.Time)}}
}

// Fail begins a failure, or notes that it continues.
func (r *Record) Fail(cause Cause, detail string, checked bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now().UTC()
	failure := Failure{Detail: detail, Since: now, Last: now, Checked: checked}
	if earlier, continues := r.report.Failures[cause]; continues {
		failure.Since = earlier.Since
	}
	r.report.Failures[cause] = failure
}

// Pass ends failures because a person's sign-in has got past them.
func (r *Record) Pass(causes ...Cause) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, cause := range causes {
		delete(r.report.Failures, cause)
		r.report.Passed[cause] = time.Now().UTC()
	}
}

// End ends failures because the node has detected that their causes have ended.
func (r *Record) End(causes ...Cause) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, cause := range causes {
		delete(r.report.Failures, cause)
	}
}

// Learn ends each failure that is not Checked if a later sign-in at another member got past its
// cause. This is needed because, behind a load balancer, an operator cannot choose the node at
// which she signs in.
func (r *Record) Learn(other Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.report.Failures, func(cause Cause, f Failure) bool {
		return !f.Checked && other.Passed[cause].After(f.Last)
	})
}

// Report returns a copy of the record.
func (r *Record) Report() Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Report{Failures: maps.Clone(r.report.Failures), Passed: maps.Clone(r.report.Passed)}
}
