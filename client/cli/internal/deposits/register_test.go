package deposits

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A file with millions of empty entries would otherwise take gigabytes.
func TestNoEntryIsDecodedAfterAnEmptyOne(t *testing.T) {
	t.Parallel()
	_, err := parseDepositList([]byte(`[{}, {"pubkey": 1}]`))
	require.ErrorContains(t, err, "entry 1: expected pubkey")
}

func TestDepositFileErrorsNameThePosition(t *testing.T) {
	t.Parallel()
	_, err := parseDepositList([]byte("[\n\n{\n\"pubkey\": 1}]"))
	require.ErrorContains(t, err, "unexpected number for pubkey at line 4")
}
