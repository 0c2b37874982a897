package beaconapi

import (
	"encoding/json"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNumbersAreDecoded(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]uint64{`"0"`: 0, `7`: 7, `"18446744073709551615"`: math.MaxUint64} {
		var n Number
		require.NoError(t, json.Unmarshal([]byte(text), &n))
		require.EqualValues(t, want, n)
	}
	for _, text := range []string{`"-1"`, `""`, `"0x1"`, `"1e3"`, `1.5`, `"18446744073709551616"`, `[]`, `"\u0031"`} {
		require.Error(t, json.Unmarshal([]byte(text), new(Number)), text)
	}
}
