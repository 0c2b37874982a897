package attention

import (
	"cmp"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + path)
	require.NoError(t, err)
	return string(text)
}

func TestDeclarationsAreComplete(t *testing.T) {
	t.Parallel()
	for _, k := range All() {
		require.Regexp(t, `^[a-z-]+$`, k.Code())
		require.Same(t, k, Of(wire.AttentionItem{Code: k.Code()}), "%s is declared twice", k.Code())
		require.NotEmpty(t, k.Severity(), k.Code())
		require.NotEmpty(t, k.Area(), k.Code())
		require.NotEmpty(t, k.When(), k.Code())
	}
	require.Nil(t, Of(wire.AttentionItem{Code: "of-a-newer-server"}))
}

// chartRow is the row of the chart's table of alerts that names a code.
type chartRow struct {
	alert, runbook string
	// covered means that the code fires no alert by itself.
	covered bool
}

func chartRows(t *testing.T) map[string]chartRow {
	t.Helper()
	rows := make(map[string]chartRow)
	for _, text := range strings.Split(read(t, "cluster/deploy/chart/templates/monitoring.yaml"), "- alert: ")[1:] {
		alert, _, _ := strings.Cut(text, "\n")
		values := make(map[string]string)
		for line := range strings.Lines(text) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
			values[name] = value
		}
		for _, list := range []string{"attention", "covers"} {
			for _, code := range regexp.MustCompile(`[a-z-]+`).FindAllString(values[list], -1) {
				require.NotContains(t, rows, code, "two alerts name it")
				rows[code] = chartRow{alert: alert, runbook: values["runbook"], covered: list == "covers"}
			}
		}
	}
	return rows
}

func TestChartHasTheDeclaredAlerts(t *testing.T) {
	t.Parallel()
	rows := chartRows(t)
	for _, k := range All() {
		row := rows[k.Code()]
		delete(rows, k.Code())
		if k.Alert() == noAlert {
			require.True(t, row.covered, "%s declares no alert, but fires one", k.Code())
		} else {
			require.Equal(t, k.Alert(), cmp.Or(row.alert, generalAlert), k.Code())
		}
		if row.runbook != "" {
			require.Equal(t, k.Runbook(), row.runbook, k.Code())
		}
	}
	require.Empty(t, rows, "the chart names codes that are not declared")
}
