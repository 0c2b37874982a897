package fsm

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func drawSuspension(t *rapid.T, _ *stateCopy) proto.Message {
	names := rapid.SampledFrom([]string{"", "a", "b"})
	set := &fsmpb.SetSuspension{
		Email:   names.Draw(t, "email"),
		Subject: names.Draw(t, "subject"),
		Lift:    oneIn(t, 3, "lift"),
	}
	if !set.GetLift() {
		set.Subjects = rapid.SliceOfN(names, 0, 2).Draw(t, "subjects")
	}
	return set
}

// requireSuspensionsStay checks that a suspension ends only by the command that lifts it.
func requireSuspensionsStay(t rapid.TB, before *View, c *fsmpb.Command, after *View) {
	for s := range before.Suspensions() {
		lifted := proto.Equal(c.GetSetSuspension(), &fsmpb.SetSuspension{
			Email:   s.GetEmail(),
			Subject: s.GetSubject(),
			Lift:    true,
		})
		require.True(t, lifted || after.SuspensionNames(s.GetEmail(), s.GetSubject()), "%v has ended", s)
		for _, found := range s.GetSubjects() {
			require.True(t, lifted || after.IsSuspended("", found), "%v has lost a subject", s)
		}
	}
}

func TestSuspensionNamesExactlyOnePerson(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.ok(&fsmpb.SetSuspension{Email: "alice@x", Reason: "first"})
	r.ok(&fsmpb.SetSuspension{Email: "alice@x", Reason: "repeated"})
	r.ok(&fsmpb.SetSuspension{Subject: "Bob"})
	require.Equal(t, "first", collectRows(r.View().Suspensions())[0].GetReason())
	require.True(t, r.View().IsSuspended("Alice@X", "1"))
	require.True(t, r.View().IsSuspended("", "Bob"))
	for _, other := range [][2]string{{"", ""}, {"alice@xy", "bob"}, {"alice@", "Bo"}, {"Bob", "alice@x"}} {
		require.False(t, r.View().IsSuspended(other[0], other[1]), other)
	}
	r.refused(Invalid, &fsmpb.SetSuspension{})
	r.refused(Invalid, &fsmpb.SetSuspension{Email: "a@x", Subject: "a"})

	r.ok(&fsmpb.SetSuspension{Email: "alice@x", Lift: true})
	r.ok(&fsmpb.SetSuspension{Email: "alice@x", Lift: true})
	require.False(t, r.View().IsSuspended("alice@x", ""))
	require.EqualValues(t, 1, r.View().Meta().GetLiftedSuspensions())
}

func TestRestoreKeepsTheSuspensionsOfBothStates(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.ok(&fsmpb.SetSuspension{Subject: "0"})
	backup := snapshot(t, r.View())
	r.ok(&fsmpb.SetSuspension{Subject: "0", Lift: true})
	r.ok(&fsmpb.SetSuspension{Subject: "1"})
	r.restoreAndBegin("first", backup)
	r.ok(&fsmpb.SetSuspension{Subject: "2"})
	r.restoreAndBegin("second", backup)
	for i := range 3 {
		require.True(t, r.View().IsSuspended("", strconv.Itoa(i)), i)
	}
}

func TestSubjectIsSuspendedUntilAllSuspensionsEnd(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.ok(&fsmpb.SetSuspension{Email: "old@x", Subjects: []string{"1", "1", ""}})
	r.ok(&fsmpb.SetSuspension{Email: "new@x"})
	r.ok(&fsmpb.SetSuspension{Email: "new@x", Subjects: []string{"1"}})
	require.False(t, r.View().SuspensionNames("third@x", "1"))
	r.ok(&fsmpb.SetSuspension{Email: "old@x", Lift: true})
	require.True(t, r.View().IsSuspended("third@x", "1"))
	stamp := r.View().ResumeStamp("", "1")
	r.ok(&fsmpb.SetSuspension{Email: "new@x", Lift: true})
	require.False(t, r.View().IsSuspended("third@x", "1"))
	require.Greater(t, r.View().ResumeStamp("", "1"), stamp)
	require.Equal(t, stamp, r.View().ResumeStamp("OLD@x", "2"))
	require.Zero(t, r.View().ResumeStamp("other@x", "2"))
}

func TestRestoreKeepsSuspendedSubjectsAndSessions(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.ok(&fsmpb.SetSuspension{Email: "a@x", Subjects: []string{"1", "2"}})
	backup := snapshot(t, r.View())
	r.ok(&fsmpb.SetSuspension{Email: "a@x", Lift: true})
	r.ok(&fsmpb.SetSuspension{Email: "a@x", Subjects: []string{"2", "3"}})
	r.ok(&fsmpb.SetSuspension{Subject: "4"})
	r.ok(&fsmpb.SetSuspension{Subject: "4", Lift: true})
	r.restoreAndBegin("first", backup)
	r.restoreAndBegin("second", backup)
	require.Positive(t, r.View().ResumeStamp("", "4"))
	for _, found := range []string{"1", "2", "3"} {
		require.True(t, r.View().IsSuspended("", found), found)
	}
	r.ok(&fsmpb.SetSuspension{Email: "a@x", Lift: true})
	require.False(t, r.View().IsSuspended("", "2"))
}
