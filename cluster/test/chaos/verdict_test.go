package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/verify"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// stalledReferee returns a referee whose machine has stalled for this long, until now.
func stalledReferee(stalled time.Duration) *referee {
	r := &referee{}
	r.stalls.addStall(span{time.Now().Add(-stalled), time.Now()})
	return r
}

func TestDelayIsExcusedOnlyOnABusyMachine(t *testing.T) {
	t.Parallel()
	const busy = busyPeriod * busyPercent / 100
	for name, c := range map[string]struct {
		stalled time.Duration
		err     error
		code    int
		verdict string
	}{
		"no finding":                 {busy, nil, 0, "no violation"},
		"a delay on a quiet machine": {busy - time.Second, errNoSignatures, exitViolations, "1 VIOLATIONS"},
		"a delay on a busy machine": {
			busy, fmt.Errorf("after a restore: %w", errNotResumed), exitUnjudged, "COULD NOT JUDGE",
		},
		"an unanswered request": {
			busy, &url.Error{Err: context.DeadlineExceeded}, exitUnjudged, "COULD NOT JUDGE",
		},
		"a wrong result": {busy, errTwoUsers, exitViolations, "1 VIOLATIONS"},
		"a wrong result, then a delay": {
			busy, fmt.Errorf("step: %w", errors.Join(errTwoUsers, errCopies)), exitViolations, "1 VIOLATIONS",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				r := stalledReferee(c.stalled)
				violations := r.blame(c.err)
				var out strings.Builder
				require.Equal(t, c.code, exitCode(program{}.conclude(&out, violations, r.unjudged(nil))))
				require.Contains(t, out.String(), c.verdict)
				require.Equal(t, 1, strings.Count(out.String(), "chaos:"), "one verdict")
			})
		})
	}
}

func TestViolationOutweighsDoubts(t *testing.T) {
	t.Parallel()
	r := &referee{}
	r.doubt("a doubt")
	var out strings.Builder
	err := program{}.conclude(&out, []string{"slashable"}, r.unjudged(nil))
	require.Equal(t, exitViolations, exitCode(err))
	require.NotErrorIs(t, err, errDoubts, "TestChaos would repeat the run")
	before, after, _ := strings.Cut(out.String(), "VIOLATIONS")
	require.Contains(t, before, "a doubt")
	require.Equal(t, "slashable", strings.TrimSpace(after))
}

func TestFailedStartIsADoubtOnlyIfTheMachineExplainsIt(t *testing.T) {
	t.Parallel()
	require.ErrorIs(t, stalledReferee(busyPeriod).unjudged(errNoKeys), errDoubts)
	for _, err := range []error{stalledReferee(0).unjudged(errNoKeys), stalledReferee(busyPeriod).unjudged(errStatus)} {
		require.NotErrorIs(t, err, errDoubts)
		require.Equal(t, exitUnjudged, exitCode(err))
	}
}

func TestOverlappingStallsCountOnce(t *testing.T) {
	t.Parallel()
	m := &stallMonitor{}
	for _, stall := range [][2]float64{{2, 3}, {0, 4}, {3, 5}, {9, 12}, {9.5, 10}} {
		m.addStall(span{second(stall[0]), second(stall[1])})
	}
	require.Equal(t, 5*time.Second, m.stalledIn(span{second(1), second(10)}))
}

func TestSignerIsBlamedOnlyForSignaturesThatWereRequested(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		v := &validators{}
		require.ErrorIs(t, v.awaitSigning(t.Context()), errNoKeys)

		time.AfterFunc(2*workTime, func() { v.asked.Add(10) })
		require.EqualError(t, v.awaitSigning(t.Context()),
			"the cluster signs nothing new: 0 of 10 requests got a new signature")

		time.AfterFunc(2*workTime, func() { v.asked.Add(10) })
		time.AfterFunc(2*workTime+time.Second, func() { v.signed.Add(10) })
		require.NoError(t, v.awaitSigning(t.Context()))
	})
}

func TestVerifyMustReportExactlyTheSpoiledDeposits(t *testing.T) {
	t.Parallel()
	invalid := []verify.Difference{{Kind: verify.InvalidSignature, Pubkey: "0xa"}}
	lost := []string{"0xa"}
	require.Empty(t, misreported(invalid, lost))
	require.Len(t, misreported(invalid, nil), 1, "the test did not cause it")
	require.Len(t, misreported(nil, lost), 1, "it is overlooked")
	require.Len(t, misreported(append(invalid, verify.Difference{Kind: verify.PaidTwice, Pubkey: "0xa"}), lost), 1)
}
