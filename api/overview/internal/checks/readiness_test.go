package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/internal/facts"
	"github.com/keysteward/keysteward/api/overview/internal/facts/factstest"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

func TestMemberOnAnotherChain(t *testing.T) {
	t.Parallel()
	onlyChain := map[string]string{facts.ChainCheck: "chain"}
	for name, tc := range map[string]struct {
		report facts.Report
		items  int
	}{
		"is reported": {facts.Report{Failing: onlyChain, OtherGenesis: &beacon.OtherGenesis{}}, 1},
		"is reported once if its flags differ too": {
			facts.Report{Failing: map[string]string{facts.ChainCheck: "chain", node.NetworkCheck: "flags"}}, 1,
		},
		"is left to the item about a reset": {
			facts.Report{Failing: onlyChain, OtherGenesis: &beacon.OtherGenesis{Stops: true}}, 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Len(t, itemsOf(t, &memberReadiness, factstest.New().Facts(tc.report)), tc.items)
		})
	}
}
