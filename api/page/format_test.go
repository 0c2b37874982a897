package page

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestAmountsAreRoundedToTheSafeSide(t *testing.T) {
	t.Parallel()
	for wei, want := range map[string][2]string{
		"":                          {"", ""},
		"0":                         {"0.00", "0.00"},
		"1":                         {"< 0.01", "0.01"},
		"32000000000000000000":      {"32.00", "32.00"},
		"1234999999000000000000000": {"1,234,999.99", "1,235,000.00"},
	} {
		require.Equal(t, want, [2]string{formatDecimal(wei, 18, false), formatDecimal(wei, 18, true)})
	}
}

func TestOneMissedDutyIsNotRoundedAway(t *testing.T) {
	t.Parallel()
	v := viewRequest{Overview: wire.Overview{Duties: wire.Duties{Signed: 10_000_000, Missed: 1}}}
	require.Equal(t, "99.99 %", v.Share(v.Duties.Signed, v.Duties.Missed))
}
