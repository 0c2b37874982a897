package fsm

import (
	"iter"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A suspension bars a person whom the OIDC provider still knows, or whose session has not ended
// yet. It names the person by email address or by subject, the provider's ID for her. It is
// independent of the roles file and of all clouds, so no project can bypass it with a grant. Only
// an admin lifts a suspension: a restore keeps the suspensions of both the backup and the discarded
// state.

// MaxSuspensions is the highest number of suspensions that admins can create.
const MaxSuspensions = 10_000

// maxPersonBytes limits an address or a subject.
const maxPersonBytes = 1024

func suspensionKey(email, subject string) []byte { return []byte(personText(email, subject) + "\x00") }

// personText names a person by address or subject. The text is part of audit records, so it must
// never change.
func personText(email, subject string) string {
	if email != "" {
		return "email " + email
	}
	return "subject " + subject
}

// Suspensions iterates over the suspended people: first by address, then by subject.
func (v *View) Suspensions() iter.Seq[*fsmpb.Suspension] {
	return rowsFrom(v.txn, tableSuspensions, nil)
}

// IsSuspended reports whether a person has lost her logical clouds: a suspension names her, or the
// suspension of an address has been extended to her subject.
func (v *View) IsSuspended(email, subject string) bool {
	return v.SuspensionNames(email, subject) || v.personMark("", subject).GetFound() > 0
}

// SuspensionNames reports whether an admin has suspended this address, in any letter case, or this
// subject. Either can be empty. Only such a direct suspension takes a person's role away, because
// the admin of a Kubernetes cluster can cause a suspension to be extended to any subject.
func (v *View) SuspensionNames(email, subject string) bool {
	return v.suspension(strings.ToLower(email), "") != nil || v.suspension("", subject) != nil
}

func (v *View) suspension(email, subject string) *fsmpb.Suspension {
	return rowByID(v.txn, tableSuspensions, suspensionKey(email, subject))
}

func namesOnePerson(email, subject string) bool {
	return (email == "") != (subject == "") && len(email+subject) <= maxPersonBytes
}

// setSuspension adds, extends or lifts a suspension. Repeating it changes nothing. The proposer
// converts the address to lower case, because that conversion depends on the program's Unicode
// version and could differ between members.
func (w tokenTxn) setSuspension(c *fsmpb.SetSuspension) Result {
	if !namesOnePerson(c.GetEmail(), c.GetSubject()) {
		return Result{Refusal: refuseSuspensionInvalid(maxPersonBytes)}
	}
	old := w.view().suspension(c.GetEmail(), c.GetSubject())
	switch {
	case c.GetLift() && old != nil:
		mustDelete(w.txn, tableSuspensions, old)
		w.meta.LiftedSuspensions++
		w.markResumed(old)
		w.record(auditaction.PersonResume, suspensionSubject(c).object, "")
	case !c.GetLift() && old == nil:
		return w.addSuspension(c)
	case !c.GetLift():
		return Result{Value: w.extendSuspension(old, c)}
	}
	return Result{Value: old}
}

func (w tokenTxn) addSuspension(c *fsmpb.SetSuspension) Result {
	if len(collectRows(w.view().Suspensions())) >= MaxSuspensions {
		return Result{Refusal: refuseSuspensionsTooMany(MaxSuspensions)}
	}
	s := &fsmpb.Suspension{
		Email: c.GetEmail(), Subject: c.GetSubject(), Reason: truncate(c.GetReason()),
		By: truncate(w.cmd.GetCaller().GetName()), SinceWallMs: w.cmd.GetWallMs(),
	}
	mustInsert(w.txn, tableSuspensions, s)
	w.record(auditaction.PersonSuspend, suspensionSubject(c).object, s.GetReason())
	return Result{Value: w.extendSuspension(s, c)}
}

func suspensionSubject(c *fsmpb.SetSuspension) auditSubject {
	action := auditaction.PersonSuspend
	if c.GetLift() {
		action = auditaction.PersonResume
	}
	return auditSubject{action, truncate(personText(c.GetEmail(), c.GetSubject()))}
}

// keepSuspensions adds the suspensions of the discarded state to those of the backup.
func (w tokenTxn) keepSuspensions(old *entryTxn) {
	for s := range old.view().Suspensions() {
		both := proto.CloneOf(s)
		both.Subjects = w.view().suspension(s.GetEmail(), s.GetSubject()).GetSubjects()
		w.putWithSubjects(both, s.GetSubjects())
	}
	w.keepResumptions(old)
}

func (c *invariantChecker) checkSuspensions() {
	c.checkPersonMarks()
	for s := range c.view.Suspensions() {
		if !namesOnePerson(s.GetEmail(), s.GetSubject()) {
			c.failf("a suspension has the address %q and the subject %q", s.GetEmail(), s.GetSubject())
		}
	}
}
