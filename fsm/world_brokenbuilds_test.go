//go:build broken

package fsm

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// failingSeeds has, for each rule, the seed of a history that fails without it. Rules that
// rareHistories cover have no entry. The list only saves time: if a seed is missing or no longer
// fails, the test searches for another, and logs it.
var failingSeeds = map[string]int{
	"a later import counts":       61,
	"absent keys are blocked":     120,
	"canceled deposits retire":    14,
	"clouds are narrowed":         191,
	"clouds stay terminated":      4,
	"clusters stay left":          537,
	"discarded keys are named":    45,
	"disputed builders are cut":   107,
	"disputed owners are unpaid":  32,
	"disputes carry over":         4,
	"doubtful payments wait":      45,
	"dropped choices count":       4,
	"exports carry over":          119,
	"exports keep the assumption": 796,
	"fee recipients are named":    4,
	"groups are suspended":        4,
	"holds carry over":            0,
	"imports need a deposit":      51,
	"kept namespaces carry over":  21,
	"keystores carry over":        45,
	"older pools stay deleted":    218,
	"older values lapse":          197,
	"orders are corrected":        209,
	"pauses carry over":           3,
	"pools stay closed":           16,
	"quarantines carry over":      98,
	"rehearsals sign nothing":     70,
	"removals keep namespaces":    16,
	"removed keys are listed":     21,
	"retired keys know their pod": 268,
	"retirements carry over":      151,
	"the barrier":                 445,
	"the flag holds payments":     34,
	"the lower cap holds":         915,
	"the watermark":               1528,
	"tokens stay revoked":         218,
	"unexplained nonces stop":     200,
	"unpaid orders wait":          1909,

	"imported keys are due":     150,
	"lost keys are not bought":  8,
	"the latest request counts": 12,
	"lost keys carry over":      122,

	"advice covers only its pool":     58,
	"epoch 0 has watermarks":          251,
	"files keep the highest source":   9,
	"the highest source carries over": 49,
	"outsiders keep the record":       5,
	"returned keys keep it too":       69,

	"a later import keeps its secret": 119,
	"erased imports are named":        55,
	"erasures carry over":             6,
	"staked keys are not erased":      182,
}

func TestModelFailsWithAnyRuleSwitchedOff(t *testing.T) {
	t.Parallel()
	const model = "-test.run=^TestRestoresInAnyHistory$"
	tests := brokenBuilds().CompileTests(t)
	tests.RequireIntactPasses(t, model)
	for _, rule := range []string{
		"the latest request counts", "imported keys are due", "lost keys are not bought", "pods get their keys back",
	} {
		t.Run("sequences/"+rule, func(t *testing.T) {
			t.Parallel()
			failure := tests.Run(t, rule, "-test.run=^TestDemandInAnySequence$",
				"-rapid.checks=1000", "-rapid.shrinktime=1s", "-rapid.nofailfile")
			require.Contains(t, failure, "[rapid] failed", "no sequence fails without the rule")
		})
	}
	for test, rules := range map[string]map[string]brokenRule{
		"TestPQRequestsInAnyHistory": brokenPQRules, "TestLeavesInAnyHistory": brokenLeafRules,
	} {
		for rule := range rules {
			t.Run("post-quantum/"+rule, func(t *testing.T) {
				t.Parallel()
				failure := tests.Run(t, rule, "-test.run=^"+test+"$")
				require.Contains(t, failure, "harm: ", "no history fails without the rule")
			})
		}
	}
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
