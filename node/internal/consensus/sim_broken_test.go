//go:build broken

package consensus

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// Without its rule, a script can still pass by the luck of the library's timeouts, so it is
// repeated.
func TestElectionScriptsFailWithoutTheirRules(t *testing.T) {
	t.Parallel()
	tests := brokenBuilds().CompileTests(t)
	for name := range scripts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			only := "-test.run=^TestElectionScripts$/^" + name + "$"
			tests.RequireIntactPasses(t, only)
			failure := tests.Run(t, name, only, "-test.count=100", "-test.failfast")
			found := regexp.MustCompile(`the judge objects: .*`).FindString(failure)
			require.NotEmpty(t, found, "the script does not fail without its rule\n%s", failure)
			t.Log(found)
		})
	}
	for name, g := range logGuards {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			only := "-test.run=^" + g.test + "$"
			tests.RequireIntactPasses(t, only)
			require.Contains(t, tests.Run(t, name, only), g.failure, "the test does not fail without its guard")
		})
	}
}
