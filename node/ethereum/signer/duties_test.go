package signer

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

func TestDutiesAndRefusalsAreCountedAndExpire(t *testing.T) {
	t.Parallel()
	d := dutyStats{byPod: newMetrics().byPod}
	now := time.Date(2026, 1, 1, 10, 0, 0, 0, time.UTC)
	p := &fsmpb.Pod{Namespace: "ns", Name: "p", Uid: "u"}
	d.recordSigned(now, message.TypeAttestation)
	d.recordSigned(now, message.TypeRandaoReveal)
	notHolder := fsm.Refused(fsm.NotHolder)
	for i, err := range []error{notHolder, fsm.Refused(fsm.Slashable), ErrUnavailable, ErrUnknownKey, notHolder} {
		at := now.Add(time.Duration(i) * time.Minute)
		_, log := d.recordFailure(at, Failure{Pod: p, Type: message.TypeAttestation, Reason: ReasonOf(err), Err: err})
		require.True(t, log)
		_, log = d.recordFailure(at, Failure{Pod: p, Type: message.TypeRandaoReveal, Reason: ReasonOf(err), Err: err})
		require.False(t, log, "one line for a burst")
	}
	hours, refusals := d.recent(now.Add(18*time.Minute + time.Second))
	require.Equal(t, []DutyHour{{Start: now, Signed: 1, Missed: 2}}, hours)
	last := now.Add(4 * time.Minute)
	require.Equal(t, []Refusals{{
		Namespace: "ns", Pod: "p", UID: "u", Reason: "not-holder", Detail: notHolder.Error(), Count: 4, Duty: true,
		First: now, Last: last, logged: last,
	}}, refusals)
	require.InDelta(t, 4, testutil.ToFloat64(d.byPod), 0)

	hours, refusals = d.recent(now.Add(24 * time.Hour))
	require.Empty(t, hours)
	require.Empty(t, refusals)
	require.Zero(t, testutil.CollectAndCount(d.byPod))
}

func TestRefusalsOfManyPodsAreCountedTogether(t *testing.T) {
	t.Parallel()
	d := dutyStats{byPod: newMetrics().byPod}
	now := time.Now()
	for i := range maxRefusals + 50 {
		d.recordFailure(now, Failure{
			Pod:    &fsmpb.Pod{Name: fmt.Sprint("p", i)},
			Reason: "malformed",
			Err:    errors.New("no"),
		})
	}
	_, refusals := d.recent(now)
	require.Len(t, refusals, maxRefusals+1)
	require.EqualValues(t, 50, refusals[maxRefusals].Count)
	require.Equal(t, maxRefusals+1, testutil.CollectAndCount(d.byPod))
}

func TestWrongFeeRecipientClearsOnceAllKeysAreRight(t *testing.T) {
	t.Parallel()
	d := dutyStats{byPod: newMetrics().byPod}
	now := time.Now()
	p := &fsmpb.Pod{Namespace: "ns", Name: "p", Uid: "u"}
	refuse := func(key string) {
		d.recordFailure(now, Failure{Pod: p, Key: key, Reason: string(WrongRecipient), Err: ErrRefused})
	}
	corrected := func() bool {
		_, refusals := d.recent(now)
		return refusals[0].Corrected
	}
	refuse("0xaa")
	refuse("BB")
	d.recordFeeRecipient(p, "0xaa")
	d.recordFeeRecipient(p, "0xcc")
	d.recordFeeRecipient(&fsmpb.Pod{Namespace: "ns", Name: "q", Uid: "v"}, "0xbb")
	require.False(t, corrected())
	d.recordFeeRecipient(p, "0xbb")
	require.True(t, corrected())
	refuse("0xaa")
	require.False(t, corrected())
	d.recent(now.Add(2 * refusalMemory))
	require.Empty(t, d.uncorrectedKeys)
}
