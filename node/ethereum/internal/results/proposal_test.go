package results

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var slotTime = time.Unix(1000, 0)

func TestBlockThatATwinAlsoHadClearsNoPod(t *testing.T) {
	t.Parallel()
	var a, b Record
	both := Copies{Signed: []*Record{&a, &b}}
	Copies{Signed: []*Record{&a}}.Add(Proposal{Outcome: Lost}, slotTime)
	both.Add(Proposal{Outcome: Landed}, slotTime)
	require.True(t, a.GoesLast)
	both.Add(Proposal{Outcome: Lost}, slotTime)
	both.Add(Proposal{Outcome: Landed}, slotTime)
	require.Equal(t, []State{Sound, Sound}, []State{StateOf(&a), StateOf(&b)},
		"pods that always build the same block recover together")
}

func TestLossFromBeforeAPauseIsNoFault(t *testing.T) {
	t.Parallel()
	var a Record
	a.Pause(slotTime.Add(time.Second))
	Copies{Signed: []*Record{&a}}.Add(Proposal{Outcome: Lost}, slotTime)
	require.Empty(t, a.Faults())
	require.False(t, a.GoesLast)
}
