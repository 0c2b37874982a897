package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDashAfterIndexesIsNotStandardInput(t *testing.T) {
	t.Parallel()
	_, retire := indexed(t, keyOfSeed(64), keyOfSeed(65), keyOfSeed(66))
	retired, got := retire("1065", "1065,1064", "-", "1066")
	require.Empty(t, retired)
	require.Contains(t, got.err, "this looks like a range")
}
