package access

import (
	"errors"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/ratelimit"
)

// These limits keep one credential from exhausting the resources of a node. No limit is counted per
// pod UID, because a caller can make up UIDs. Callers that work correctly stay below the limits.
const (
	// CredentialMemory is how many bytes the open requests of one credential may use on one node.
	// It is enough for the largest block, together with the attestations of a slot.
	CredentialMemory = 96 << 20
	// RequestMemory is the estimated number of bytes that a request needs for its headers, buffers
	// and stack. Charging it against [CredentialMemory] also caps the number of concurrent requests
	// per credential. That cap is below the server's default connection limit, so one credential
	// cannot occupy all connections.
	RequestMemory = 32 << 10

	// These constants limit the status reports of pods, because each report is a request to the
	// leader. A signer-proxy normally reports once a second, and whenever its keys change.
	reportsPerSecond = 10
	reportsBurst     = 30
	reportingPods    = 200

	// These constants limit the changes that pods make, because each change is a Raft log entry. A
	// pod normally makes a few changes when it starts and stops, and ten renewals per lease
	// duration.
	changesPerSecond = 1
	changesBurst     = 100
	changesPerLease  = 20
	changingPods     = 200
)

// These are the reasons for exceeded limits, as metrics show them.
const (
	tooMuchAtOnce   = string(signerreason.TooMuchAtOnce)
	tooManyReports  = string(signerreason.TooManyReports)
	tooManyChanges  = string(signerreason.TooManyChanges)
	tooManyRequests = string(signerreason.TooManyRequests)
)

type credentialLimits struct {
	memory           *ratelimit.Quota
	reports, changes *ratelimit.Pods
	records          *ledger
	// lastRecords lets one change at a time use the end of an allowance.
	lastRecords *ratelimit.Slots
}

func newCredentialLimits(lease time.Duration, state func() *fsm.View) credentialLimits {
	changes := float64(changesPerSecond)
	if lease > 0 {
		changes += changesPerLease / lease.Seconds()
	}
	return credentialLimits{
		memory:  ratelimit.NewQuota(CredentialMemory),
		reports: ratelimit.NewPods(reportsPerSecond, reportsBurst, reportingPods),
		changes: ratelimit.NewPods(changes, changesBurst, changingPods),

		records:     newLedger(state),
		lastRecords: ratelimit.NewSlots(1),
	}
}

// BodyMemory estimates the bytes of memory needed for a body of the given length. The body is held
// twice: as text and parsed.
func BodyMemory(length int64) int64 { return 2 * length }

// AnswerMemory estimates the bytes of memory that an answer of the given length occupies until the
// caller has read it. The estimate is capped below [CredentialMemory], so that an answer of any
// length can be sent.
func AnswerMemory(length int64) int64 { return min(BodyMemory(length), CredentialMemory/3) }

// Reserve charges memory to the caller's credential, or denies the request if the credential has
// too little left. After a success, the caller must call release exactly once.
func (g *Gate) Reserve(c Caller, bytes int64) (release func(), err error) {
	release, ok := g.limits.memory.Take(c.Key(), bytes)
	if !ok {
		return nil, g.denyTemporarily(c.Remote, tooMuchAtOnce, time.Second,
			"the open requests of %s would need more than %d MiB: send fewer or smaller ones at a time",
			c.Name, CredentialMemory>>20)
	}
	return release, nil
}

// LimitChanges rate-limits the commands that a caller proposes for one pod. It applies only to
// callers whose access is restricted to a part of the cluster (see [Caller.Limited]).
func (g *Gate) LimitChanges(c Caller, o Object) error {
	if !c.Limited() || o.Pod == "" {
		return nil
	}
	if wait := g.limits.changes.Take(c.Key(), o.Namespace, o.Pod, time.Now()); wait > 0 {
		return g.denyTemporarily(c.Remote, tooManyChanges, wait,
			"%s sends too many allocate, release or renew requests for pod %s/%s: repeat the request later",
			c.Name, o.Namespace, o.Pod)
	}
	return nil
}

// Reserve charges memory to the credential of the remote signer's caller. See [Gate.Reserve].
func (h Holder) Reserve(bytes int64) (release func(), err error) {
	return h.gate.Reserve(h.caller, bytes)
}

// LimitRate applies the API's rate limit and the allowance of audit records to a request for an
// exit or a deposit at the remote signer.
func (h Holder) LimitRate() error {
	if err := h.gate.checkRateLimit(h.caller); err != nil {
		return err
	}
	return h.gate.checkAllowance(h.caller, Routine)
}

// LimitReports counts a status report for the pod, and denies it if there are too many.
func (h Holder) LimitReports(p *fsmpb.Pod) error {
	c := h.caller
	if wait := h.gate.limits.reports.Take(c.Key(), p.GetNamespace(), p.GetName(), time.Now()); wait > 0 {
		return h.gate.denyTemporarily(c.Remote, tooManyReports, wait,
			"%s sends too many reports for pod %s: send at most one per second", c.Name, p.FullName())
	}
	return nil
}

// LimitOf returns the name of the exceeded limit that caused err, such as "too-many-reports". It
// returns "" for other errors.
func LimitOf(err error) string {
	var denied *deniedRequest
	if !errors.As(err, &denied) {
		return ""
	}
	switch denied.reason {
	case tooMuchAtOnce, tooManyReports, tooManyChanges, tooManyRequests:
		return denied.reason
	}
	return ""
}
