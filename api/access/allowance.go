package access

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// The audit log keeps a fixed number of records. So that a caller with limits cannot displace those
// of others, she has an allowance: a fifth of the log at once, and as much again each day. Callers
// without limits have none. ledger.go counts what each has used.

const (
	allowancesPerLog = 5
	allowancePeriod  = 24 * time.Hour
	// restartPeriod is what pods that come back may use beyond the allowance without waiting, and
	// emergencyPeriod is the same for pauses and revocations.
	restartPeriod   = allowancePeriod / 20
	emergencyPeriod = allowancePeriod / 4
)

// AllowanceOf returns how many audit records a caller with limits may cause at once and each day.
func AllowanceOf(view *fsm.View) uint64 {
	return max(1, cmp.Or(view.Meta().GetAuditKept(), fsm.AuditKept)/allowancesPerLog)
}

// KeyOf returns [Caller.Key] for the authenticated caller of an audit record.
func KeyOf(c *fsmpb.Caller) string { return callerOfRecord(c).Key() }

func callerOfRecord(c *fsmpb.Caller) Caller {
	return Caller{Method: c.GetMethod(), Credential: c.GetCredential(), Name: c.GetName()}
}

// AllowanceName names the allowance from which the caller's records are taken. It is the same for
// all credentials that she can get without an admin: sessions, renewed certificates, later pods
// with the same name, and the tokens that she creates.
func AllowanceName(view *fsm.View, c *fsmpb.Caller) string {
	switch method := c.GetMethod(); method {
	case byCertificate, byPodToken:
		return method + " " + c.GetName()
	case byToken:
		return cmp.Or(view.Token(c.GetCredential()).GetAllowance(), method+" "+c.GetCredential())
	default:
		return method + " " + c.GetCredential()
	}
}

// Urgency says how far a change may overdraw the allowance. A program that repeats changes takes
// each regained record, so a more urgent change would otherwise never find room.
type Urgency int

const (
	// Routine changes wait once the allowance is used up.
	Routine Urgency = iota
	// Restart lets a pod sign again.
	Restart
	// Emergency stops damage. Such a change never waits for more than a few seconds.
	Emergency
)

// Change describes a request that is about to write audit records.
type Change struct {
	// Records is the most that it can write.
	Records int
	Urgency Urgency
}

// ReserveRecords denies a change if the caller has used up her allowance. After a success, call
// release exactly once, when the change has been applied.
//
// Near the end of the allowance her changes run one at a time, so that only one can overdraw it.
func (g *Gate) ReserveRecords(ctx context.Context, c Caller, change Change) (release func(), err error) {
	if !c.Limited() {
		return func() {}, nil
	}
	name := AllowanceName(g.state(), c.Proto())
	if release, fits := g.limits.records.reserve(name, change.Records); fits {
		return release, nil
	}
	leave, err := g.limits.lastRecords.Enter(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("wait for an earlier change of %s: %w", c.Name, err)
	}
	if err := g.checkAllowance(c, change.Urgency); err != nil {
		leave()
		return nil, err
	}
	return leave, nil
}

func (g *Gate) checkAllowance(c Caller, urgency Urgency) error {
	wait := g.allowanceWait(c, urgency)
	if wait == 0 {
		return nil
	}
	return g.denyTemporarily(
		c.Remote,
		tooManyChanges,
		wait,
		"the allowance of %s, %d audit records a day, is used up: stop any program that repeats changes with this credential or one that shares the allowance, and try again in %s",
		c.Name,
		AllowanceOf(g.state()),
		wait.Truncate(time.Second)+time.Second,
	)
}

// allowanceWait returns how long the caller's next change must wait, and notes that she was slowed.
func (g *Gate) allowanceWait(c Caller, urgency Urgency) time.Duration {
	if !c.Limited() {
		return 0
	}
	name := AllowanceName(g.state(), c.Proto())
	wait := g.limits.records.wait(name, urgency)
	if wait > 0 {
		now := time.Now()
		g.addSlowed(SlowedCaller{
			Allowance: name, Name: c.Name, Method: c.Method, Credential: c.Credential, First: now, Last: now,
		})
	}
	return wait
}

// IsSlowed reports whether the holder's allowance has no room even for a [Restart].
func (h Holder) IsSlowed() bool { return h.gate.allowanceWait(h.caller, Restart) > 0 }
