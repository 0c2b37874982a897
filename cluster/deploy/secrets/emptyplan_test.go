package secrets

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPlanWithOneSecretIsNotEmpty(t *testing.T) {
	t.Parallel()
	require.True(t, Plan{Prefix: "ks"}.IsEmpty())
	for _, p := range []Plan{
		{KEK: "a"}, {APITLS: "a"}, {RaftTLS: "a"}, {Admin: "a"}, {Given: []string{"a"}},
	} {
		require.False(t, p.IsEmpty(), "%+v", p)
	}
}

func TestPlanWithoutPrefixWantsNoSecrets(t *testing.T) {
	t.Parallel()
	require.ErrorContains(t, Plan{KEK: "kek"}.Check(), "no Secrets requested")
}
