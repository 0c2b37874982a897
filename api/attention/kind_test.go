package attention

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

const (
	// generalAlert fires for every code that belongs to no other alert of the Helm chart.
	generalAlert = "KeystewardNeedsAttention"
	noAlert      = ""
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

// detectedByExpression has the codes whose alert has an expression of its own. Such an item fires
// no alert by itself, so add a code only if that expression detects the item's cause.
var detectedByExpression = strings.Fields(`
	deposits-waiting funds-low kubernetes-cluster kubernetes-credential member-check member-disk
	member-kek member-sealed member-starved no-leader pod-waiting quarantine-unproven
	restore-unconfirmed token-expiring`)

func TestChartHasEachAlertWithTheSameRunbook(t *testing.T) {
	t.Parallel()
	chart := read(t, "cluster/deploy/chart/templates/monitoring.yaml")
	runbook := regexp.MustCompile(`(?m)^ +runbook: (.*)$`)
	var withExpression []string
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
		if strings.Contains(row, " expr: ") && k.Alert() != generalAlert {
			withExpression = append(withExpression, k.Code())
		}
	}
	require.ElementsMatch(t, detectedByExpression, withExpression)
}
