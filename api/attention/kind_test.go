package attention

import (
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

func TestChartHasEachAlertWithTheSameRunbook(t *testing.T) {
	t.Parallel()
	chart := read(t, "cluster/deploy/chart/templates/monitoring.yaml")
	runbook := regexp.MustCompile(`(?m)^ +runbook: (.*)$`)
	for _, k := range All() {
		if k.Alert() == noAlert {
			continue
		}
		_, rest, found := strings.Cut(chart, "- alert: "+k.Alert()+"\n")
		require.True(t, found, "the chart lacks the alert of %s", k.Code())
		row, _, _ := strings.Cut(rest, "- alert: ")
		if match := runbook.FindStringSubmatch(row); match != nil {
			require.Equal(t, k.Runbook(), match[1], k.Code())
		}
	}
}
