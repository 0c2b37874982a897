package checks

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts/factstest"
)

func TestKeysThatAnOlderLeaderLeavesUnpausedAreReported(t *testing.T) {
	t.Parallel()
	f := factstest.New().Facts()
	require.Empty(t, itemsOf(t, &unpausedElsewhere, f))

	require.NoError(t, json.Unmarshal([]byte(`{"epoch": 7, "elsewhereByPool": {"default": 65}}`), &f.Chain))
	require.Contains(t, onlyItemOf(t, &unpausedElsewhere, f).Text, "65 keys signed in epoch 7")
}
