package deposits

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

func TestDepositLimitsAreShown(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	g := kit.NewGrid(&out)
	printDepositLimits(g, wire.Pace{})
	printFunds(g, wire.Funds{})
	require.NoError(t, g.Flush())
	require.Empty(t, out.String())
	printDepositLimits(g, wire.Pace{Off: true})
	printFunds(g, wire.Funds{Account: "0x1", BalanceWei: "1", MissingWei: "0"})
	require.NoError(t, g.Flush())
	require.Contains(t, out.String(), "deposits are disabled")
	require.NotContains(t, out.String(), "missing", "nothing is")
}
