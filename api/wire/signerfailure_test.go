package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/signerreason"
)

// The constant was released untyped, so it cannot be derived from the typed one.
func TestLostRaceIsTheListedReason(t *testing.T) {
	t.Parallel()
	require.Equal(t, ReasonLostRace, string(signerreason.LostRace))
}
