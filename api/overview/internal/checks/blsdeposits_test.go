package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

func TestCustomNetworkWarnsOfBLSCredentialsBeforeAnyForkAfterGloas(t *testing.T) {
	t.Parallel()
	for name, items := range map[string]int{"Gloas": 0, "Heze": 1, "Izar": 1} {
		f := factstest.New().Facts()
		f.BLSDeposits = true
		f.Network = "custom"
		f.Outlook.Scheduled = []watcher.Fork{{Name: name}}
		require.Len(t, itemsOf(t, &blsCredentials, f), items, name)
	}
}
