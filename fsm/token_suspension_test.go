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
	return &fsmpb.SetSuspension{Email: names.Draw(t, "email"), Subject: names.Draw(t, "subject"), Lift: oneIn(t, 3, "lift")}
}

// requireSuspensionsStay checks that a suspension ends only by the command that lifts it.
func requireSuspensionsStay(t rapid.TB, before *View, c *fsmpb.Command, after *View) {
	for s := range before.Suspensions() {
		lifted := proto.Equal(c.GetSetSuspension(), &fsmpb.SetSuspension{Email: s.GetEmail(), Subject: s.GetSubject(), Lift: true})
		require.True(t, lifted || after.IsSuspended(s.GetEmail(), s.GetSubject()), "%v has ended", s)
	}
}

func TestSuspensionNamesExactlyOnePerson(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.ok(&fsmpb.SetSuspension{Email: "alice@x", Reason: "first"})
	r.ok(&fsmpb.SetSuspension{Email: "alice@x", Reason: "repeated"})
	r.ok(&fsmpb.SetSuspension{Subject: "Bob"})
	require.Equal(t, "first", gather(r.View().Suspensions())[0].GetReason())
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
