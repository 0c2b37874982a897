package keys

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

func TestExitedKeyWithBLSCredentialsShowsItsStake(t *testing.T) {
	t.Parallel()
	for credentials, waits := range map[string]bool{"0x00ab": true, "0x01ab": false, "": false} {
		var out strings.Builder
		g := kit.NewGrid(&out)
		stakeRows(g, wire.Key{
			ValidatorStatus:      "withdrawal_possible",
			EffectiveBalanceGwei: 32e9,
			CurrentCredentials:   credentials,
		})
		require.NoError(t, g.Flush())
		require.Equal(t, waits, strings.Contains(out.String(), "not paid out"), credentials)
	}
}
