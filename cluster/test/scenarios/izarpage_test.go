//go:build integration

package scenarios

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestManualForIzarWorks runs "Try it" of docs/start/izar.md.
func TestManualForIzarWorks(t *testing.T) {
	t.Parallel()
	page := readPage(t, "docs/start/izar.md")
	require.LessOrEqual(t, len(strings.Fields(page)), 1200)
	tryIt := regexp.MustCompile(`(?s)\n## Try it\n.*?\n## `).FindString(page)
	launch := strings.TrimSpace(fencedCode.FindStringSubmatch(tryIt)[2])
	start := []printedCommand{
		{text: installed(t)},
		{text: "mkdir empty; cd empty; : >run.log; " + launch + " >run.log 2>&1 &" + awaitSummary},
	}
	afterwards := []printedCommand{
		{text: `until [[ -z $(keysteward pq list --pool demo --missing -o name) ]]; do sleep 0.5; done`},
		{text: "keysteward pq list --pool demo --state registered -o name | wc -l", output: []string{"1"}},
		{text: "keysteward pq list --pool demo --state consolidates -o name | wc -l", output: []string{"5"}},
		{text: "cat heze/validators/*.log | grep -c 'no vote on the payload' || true", output: []string{"0"}},
	}

	// The build has the lowest priority, so other tests would starve it. Linux compares priorities
	// only within a session.
	tryIt = strings.ReplaceAll(tryIt, "    keysteward pq build", "    setsid --wait keysteward pq build")

	requirePrinted(t, t.TempDir(), slices.Concat(start, printedCommands(t, tryIt), afterwards))
}
