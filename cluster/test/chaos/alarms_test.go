package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestAlarmIsTrueOnlySoonAfterAFaultOfItsKind(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		code, fault string
		at          float64
		violations  int
	}{
		{"member-undialable", "firewall", 25, 0},
		{"member-undialable", "firewall", 9, 1},
		{"member-undialable", "firewall", 51, 1},
		{"member-undialable", "kill", 25, 1},
		{"member-slow-disk", "slow-election", 25, 0},
		{"member-slow-disk", "firewall", 25, 1},
		{"member-unreachable", "kill", 25, 0},
	} {
		r := quietRecord(3)
		fault := during(10, 20, 0)
		fault.kind = program{phase: phaseDuties, only: c.fault}.kinds()[0]
		r.addImpairment(fault)
		r.addAlarms(wire.Attention{Items: []wire.AttentionItem{{Code: c.code}}}, second(c.at))
		require.Len(t, r.judge().violations, c.violations, "%+v", c)
		r.stalls.addStall(span{second(0), second(c.at)})
		require.Empty(t, r.judge().violations, "%+v on a busy machine", c)
	}
}
