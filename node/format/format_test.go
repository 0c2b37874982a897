package format

import (
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAmountsAreFormatted(t *testing.T) {
	t.Parallel()
	for wei, want := range map[int64][3]string{
		0:        {"0", "0.00", "0.00"},
		1:        {"0.000000000000000001", "0.00", "0.01"},
		1e18:     {"1", "1.00", "1.00"},
		1.005e18: {"1.005", "1.00", "1.01"},
	} {
		n := big.NewInt(wei)
		require.Equal(t, want, [3]string{ETH(n), Hundredths(n, ETHDigits, false), Hundredths(n, ETHDigits, true)})
	}
	require.Equal(t, "-100", Gwei(big.NewInt(-100e9)))
}

func TestCountsArePluralized(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"0 keys", "1 key", "2 copies"},
		[]string{Plural(0, "key"), Plural(1, "key"), Count(2, "copy", "copies")})
}
