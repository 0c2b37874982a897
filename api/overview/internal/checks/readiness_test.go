package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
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

func TestUnfinishedKMSRotationIsNoUnavailableKey(t *testing.T) {
	t.Parallel()
	const rotation = "; KMS plugin uses two versions of its key: it reports 2, but encrypted with 1"
	for detail, title := range map[string]string{
		"1 of 1 can decrypt the secrets" + rotation:                   "uses two versions of its key",
		"1 of 2 can decrypt the secrets; unavailable: tpm" + rotation: "cannot use a key-encryption key",
	} {
		f := factstest.New().Facts(facts.Report{Failing: map[string]string{facts.KeysCheck: detail}})
		require.Contains(t, onlyItemOf(t, &memberReadiness, f).Title, title)
	}
}
