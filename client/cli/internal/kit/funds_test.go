package kit

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAmountsArePrintedInETH(t *testing.T) {
	t.Parallel()
	for wei, want := range map[string]string{
		"0": "0", "1": "0.000000000000000001", "32000000000000000000": "32", "1500000000000000000": "1.5",
		"-1500000000000000000": "-1.5", "999999999999999999": "0.999999999999999999", "": "", "0x1": "0x1",
		"123456789012345678901234567890": "123456789012.34567890123456789",
	} {
		require.Equal(t, want, InETH(wei), wei)
	}
}
