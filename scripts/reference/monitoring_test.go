package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/attention"
)

// requireCurrent returns a committed file, and fails the test if update would change it.
func requireCurrent(t *testing.T, path string, update func(string) (string, error)) string {
	t.Helper()
	committed, err := os.ReadFile("../../" + path)
	require.NoError(t, err)
	generated, err := update(string(committed))
	require.NoError(t, err)
	require.Equal(t, generated, string(committed), "run make generate")
	return generated
}

func TestManualListsEveryItemAndReason(t *testing.T) {
	t.Parallel()
	page := requireCurrent(t, "docs/reference/items.md", withItemTables)
	for _, k := range attention.All() {
		require.Contains(t, page, "| [`"+k.Code()+"`](../runbook.md#"+k.Runbook()+") | "+string(k.Severity()))
	}
	page = requireCurrent(t, "docs/operate/monitoring.md", withReasonTable)
	require.Contains(t, page, "| `slashable` | yes |")
	require.Contains(t, page, "| `unknown-key` | no |")
	require.Contains(t, page, "| `unavailable` | no |")
}

func TestChartHasTheCodesOfEachAlert(t *testing.T) {
	t.Parallel()
	requireCurrent(t, "cluster/deploy/chart/templates/_attention.tpl", func(string) (string, error) {
		return alertCodes(), nil
	})
}

func TestPageWithoutMarkersIsRefused(t *testing.T) {
	t.Parallel()
	_, err := withReasonTable("# Monitoring\n")
	require.ErrorContains(t, err, "lacks the line")
}
