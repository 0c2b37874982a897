package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
)

func TestGenesisValidatorsWarnThatLaterOnesCannotBeFound(t *testing.T) {
	t.Parallel()
	text := func(genesisKeys int, withoutExecution bool) string {
		f := factstest.New().Facts(facts.Report{WithoutExecution: withoutExecution})
		f.UnconfirmedKeys = 1
		f.GenesisKeys = genesisKeys
		return onlyItemOf(t, &unconfirmedKeys, f).Text
	}
	const sentence = "cannot be found without an execution client"
	require.Contains(t, text(1, true), sentence)
	require.NotContains(t, text(1, false), sentence)
	require.NotContains(t, text(0, true), sentence)
}
