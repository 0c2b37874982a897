package signer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/signer/message"
)

func TestDutiesAndConflictsAreCountedAndExpire(t *testing.T) {
	t.Parallel()
	var d duties
	now, p := time.Date(2026, 1, 1, 10, 0, 0, 0, time.UTC), &fsmpb.Pod{Uid: "u"}
	for i, err := range []error{fsm.Refused(fsm.NotHolder), fsm.Refused(fsm.Slashable), nil, ErrUnavailable, ErrUnknownKey, fsm.Refused(fsm.NotHolder)} {
		d.observe(now.Add(time.Duration(i)*time.Minute), p, validator.PublicKey{}, message.TypeAttestation, err)
		d.observe(now, p, validator.PublicKey{}, message.TypeRandaoReveal, err)
	}
	hours, conflicts := d.recent(now.Add(17 * time.Minute))
	require.Equal(t, []DutyHour{{Start: now, Signed: 1, Missed: 2}}, hours)
	require.Equal(t, []Conflict{{UID: "u", First: now, Last: now.Add(5 * time.Minute)}}, conflicts)
	hours, conflicts = d.recent(now.Add(24 * time.Hour))
	require.Empty(t, hours)
	require.Empty(t, conflicts)
}
