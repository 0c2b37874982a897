package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/attention"
)

func TestManualListsEveryAttentionItem(t *testing.T) {
	t.Parallel()
	const path = "../../docs/operate/monitoring.md"
	committed, err := os.ReadFile(path)
	require.NoError(t, err)
	generated, err := withAttentionTables(path)
	require.NoError(t, err)
	require.Equal(t, generated, string(committed), "run make generate")
	for _, k := range attention.All() {
		require.Contains(t, generated, "| [`"+k.Code()+"`](../runbook.md#"+k.Runbook()+") | "+string(k.Severity()))
	}
}

func TestPageWithoutMarkersIsRefused(t *testing.T) {
	t.Parallel()
	_, err := withAttentionTables("../../docs/runbook.md")
	require.ErrorContains(t, err, "lacks the line")
}
