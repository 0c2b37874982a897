package validator

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVerifyDepositsFindsTheFirstInvalidOne(t *testing.T) {
	t.Parallel()
	network, err := NetworkByName("hoodi")
	require.NoError(t, err)
	valid := slices.Repeat(goldenDeposits(t, network)[:1], 6)
	for first := range len(valid) + 1 {
		var calls atomic.Int64
		got, err := VerifyDeposits(network.ForkVersion, len(valid), func(i int) (DepositData, error) {
			calls.Add(1)
			d := valid[i]
			if i >= first {
				d.AmountGwei--
			}
			return d, nil
		})
		require.Equal(t, valid[:first], got)
		if first < len(valid) {
			require.ErrorIs(t, err, ErrSignature)
			continue
		}
		require.NoError(t, err)
		require.EqualValues(t, len(valid), calls.Load())
	}
}
