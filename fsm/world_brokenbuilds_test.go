//go:build broken

package fsm

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// failingSeeds has a history that fails without each rule, unless one of rareHistories does. It only saves time: if a seed is missing
// or no longer fails, the test searches, and logs the one that it finds.
var failingSeeds = map[string]int{}

func TestModelFailsWithAnyRuleSwitchedOff(t *testing.T) {
	t.Parallel()
	const model = "-test.run=^TestRestoresInAnyHistory$"
	tests := brokenBuilds().CompileTests(t)
	tests.RequireIntactPasses(t, model)
	for rule := range brokenRules {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			failure := ""
			if seed, recorded := failingSeeds[rule]; recorded {
				args := []string{model, "-histories=1", "-first-history=" + strconv.Itoa(seed)}
				tests.RequireIntactPasses(t, args...)
				failure = tests.Run(t, rule, args...)
			}
			if failure == "" {
				t.Log("no recorded seed fails: searching")
				failure = tests.Run(t, rule, model, "-histories=20000")
			}
			found := regexp.MustCompile(`(rare )?history \d+: .*`).FindString(failure)
			require.NotEmpty(t, found, "no history fails without the rule\n%s", failure)
			require.NotContains(t, found, inconsistent, "the model must see harm in the world")
			t.Log(found)
		})
	}
}
