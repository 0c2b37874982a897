//go:build integration

package scenarios

import (
	"regexp"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClusterStatusFollowsFailures(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3)
	require.NoError(t, l.StartNodes(t.Context()))
	await := func(succeeds bool, pattern string) {
		t.Helper()
		var out string
		require.Eventually(t, func() bool {
			var err error
			out, err = l.keysteward(t, "cluster", "status", "-o", "wide")
			return succeeds == (err == nil) && regexp.MustCompile(pattern).MatchString(out)
		}, patience, pollTime, "%s", latest(&out))
		t.Log("\n" + out)
	}
	await(true, `(n\d-\S+ +\w+ +ready +\d+ .* [\d.]+m?s\n){3}.*\n(?s:.*)n3-\S+: disk: \d+ MiB of`)
	l.stopNode(t, 2, syscall.SIGKILL)
	await(true, `n3-\S+ +voter +unreachable `)
	l.stopNode(t, 1, syscall.SIGKILL)
	await(false, `(?s)n2-\S+ +voter +no-answer .*NO LEADER`)
}
