package results

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var slotTime = time.Unix(1000, 0)

func TestThirdCopyIsNextAfterTwoHaveLost(t *testing.T) {
	t.Parallel()
	var a, b, c Record
	Copies{Signed: []*Record{&a}, LostRace: []*Record{&b, &c}}.Add(Proposal{Outcome: Lost}, slotTime)
	Copies{Signed: []*Record{&b}, LostRace: []*Record{&a, &c}}.Add(Proposal{Outcome: Lost}, slotTime)
	require.Equal(t, []bool{true, true, false}, []bool{a.GoesLast, b.GoesLast, c.GoesLast})
}

func TestBlockThatATwinAlsoHadClearsNobody(t *testing.T) {
	t.Parallel()
	var a, b Record
	both := Copies{Signed: []*Record{&a, &b}}
	Copies{Signed: []*Record{&a}}.Add(Proposal{Outcome: Lost}, slotTime)
	both.Add(Proposal{Outcome: Landed}, slotTime)
	require.True(t, a.GoesLast)
	both.Add(Proposal{Outcome: Lost}, slotTime)
	both.Add(Proposal{Outcome: Landed}, slotTime)
	require.True(t, a.IsSound() && b.IsSound(), "pods that always build the same block recover together")
}

func TestLossFromBeforeAPauseIsNoFault(t *testing.T) {
	t.Parallel()
	var a Record
	a.Pause(slotTime.Add(time.Second))
	Copies{Signed: []*Record{&a}}.Add(Proposal{Outcome: Lost}, slotTime)
	require.Empty(t, a.Faults())
}
