package stakes

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestParseETH(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{
		"8": 8e9, "1.5": 15e8, "010": 10e9, "0.000000001": 1, "2048": 2048e9,
		"": 0, "0": 0, "0.0": 0, "0.0000000001": 0, "1,000": 0, "-1": 0, "1e3": 0, "32000000000": 0,
	} {
		got, err := ParseETH(text)
		require.Equal(t, want, got, text)
		require.Equal(t, want == 0, err != nil, text)
	}
}

func TestDefaultChangeIDsStay(t *testing.T) {
	t.Parallel()
	a := "0x" + strings.Repeat("a", 96)
	b := "0x" + strings.Repeat("b", 96)
	require.Equal(t, "top-up-0xaaaaaaaaaaaa-1.5",
		defaultChangeID(wire.StakeOperation{Kind: "top-up", Pubkey: a, AmountGwei: 15e8}))
	require.Equal(t, "consolidation-0xaaaaaaaaaaaa-0xbbbbbbbbbbbb",
		defaultChangeID(wire.StakeOperation{Kind: "consolidation", Pubkey: a, Target: b}))
}
