package fsm

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A mark is a row about one email address or one OIDC subject. Marks answer two questions for each
// request of a person. Has the suspension of an address been extended to her subject (the subject
// was "found")? And has a suspension of hers been lifted since she signed in? Her session carries
// the [View.ResumeStamp] that she had when she signed in, so no clocks are compared.

// MaxFoundSubjects is the maximum number of subjects to which commands extend one suspension.
const MaxFoundSubjects = 32

// maxIdleMarks limits the marks that only end sessions. A session lasts at most a day, so the
// oldest of these marks have no effect.
const maxIdleMarks = 2 * MaxSuspensions

// ResumeStamp returns a number that grows whenever a suspension of this address or subject is
// lifted.
func (v *View) ResumeStamp(email, subject string) int64 {
	ofAddress := v.personMark(strings.ToLower(email), "")
	return max(ofAddress.GetResumed(), v.personMark("", subject).GetResumed())
}

func (v *View) personMark(email, subject string) *fsmpb.PersonMark {
	return rowByID(v.txn, tablePersonMarks, suspensionKey(email, subject))
}

func (v *View) personMarks() iter.Seq[*fsmpb.PersonMark] {
	return rowsFrom(v.txn, tablePersonMarks, nil)
}

func (w tokenTxn) changeMark(email, subject string, change func(*fsmpb.PersonMark)) {
	mark := &fsmpb.PersonMark{Email: email, Subject: subject}
	if old := w.view().personMark(email, subject); old != nil {
		mark = proto.CloneOf(old)
	}
	change(mark)
	mustInsert(w.txn, tablePersonMarks, mark)
}

// extendSuspension adds the command's subjects to the suspension of an address. It ignores the
// subjects that it cannot store, because a forged subject must not prevent a suspension.
func (w tokenTxn) extendSuspension(s *fsmpb.Suspension, c *fsmpb.SetSuspension) *fsmpb.Suspension {
	if s.GetEmail() == "" || !w.follows(suspensionsFollowThePerson) {
		return s
	}
	for _, found := range c.GetSubjects() {
		isNew := namesOnePerson("", found) && !slices.Contains(s.GetSubjects(), found)
		if isNew && len(s.GetSubjects()) < MaxFoundSubjects {
			s = w.putWithSubjects(s, []string{found})
			w.record(auditaction.PersonLink, suspensionSubject(c).object, truncate(personText("", found)))
		}
	}
	return s
}

// putWithSubjects stores and returns a copy of s with further subjects.
func (w tokenTxn) putWithSubjects(s *fsmpb.Suspension, subjects []string) *fsmpb.Suspension {
	s = proto.CloneOf(s)
	for _, found := range subjects {
		if !slices.Contains(s.GetSubjects(), found) {
			s.Subjects = append(s.Subjects, found)
			w.changeMark("", found, func(m *fsmpb.PersonMark) { m.Found++ })
		}
	}
	mustInsert(w.txn, tableSuspensions, s)
	return s
}

func (w tokenTxn) markResumed(lifted *fsmpb.Suspension) {
	if !w.follows(suspensionsFollowThePerson) {
		return
	}
	// A plain counter would repeat its numbers after a restore into a new cluster.
	stamp := max(1, w.cmd.GetWallMs())
	for m := range w.view().personMarks() {
		stamp = max(stamp, m.GetResumed()+1)
	}
	w.changeMark(lifted.GetEmail(), lifted.GetSubject(), func(m *fsmpb.PersonMark) { m.Resumed = stamp })
	for _, found := range lifted.GetSubjects() {
		w.changeMark("", found, func(m *fsmpb.PersonMark) {
			m.Found--
			m.Resumed = stamp
		})
	}
	w.dropOldestMarks()
}

func (w tokenTxn) dropOldestMarks() {
	idle := slices.DeleteFunc(collectRows(w.view().personMarks()), func(m *fsmpb.PersonMark) bool {
		return m.GetFound() > 0
	})
	if len(idle) <= maxIdleMarks {
		return
	}
	slices.SortStableFunc(idle, func(a, b *fsmpb.PersonMark) int { return cmp.Compare(b.GetResumed(), a.GetResumed()) })
	for _, m := range idle[maxIdleMarks:] {
		mustDelete(w.txn, tablePersonMarks, m)
	}
}

// keepResumptions keeps a restore from reviving the sessions that the discarded state had ended.
func (w tokenTxn) keepResumptions(old *entryTxn) {
	for was := range old.view().personMarks() {
		w.changeMark(was.GetEmail(), was.GetSubject(), func(m *fsmpb.PersonMark) {
			m.Resumed = max(m.GetResumed(), was.GetResumed())
		})
	}
}

func (c *invariantChecker) checkPersonMarks() {
	stored := make(map[string]uint32)
	for s := range c.view.Suspensions() {
		for _, found := range s.GetSubjects() {
			stored[found]++
		}
	}
	marked := make(map[string]uint32)
	for m := range c.view.personMarks() {
		if m.GetFound() > 0 {
			marked[m.GetSubject()] = m.GetFound()
		}
	}
	if !maps.Equal(stored, marked) {
		c.failf("the suspensions have found the subjects %v, but the marks count %v", stored, marked)
	}
}
