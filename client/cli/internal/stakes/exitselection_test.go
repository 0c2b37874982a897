package stakes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestExitOfAPoolLeavesOutAnotherTeamsValidators(t *testing.T) {
	t.Parallel()
	retired := wire.Key{
		State:           wire.KeyStateRetired,
		RetiredReason:   "operator",
		ValidatorStatus: "active_ongoing",
		ValidatorIndex:  new(int64(7)),
	}
	require.False(t, staysWhenPoolExits(retired), "a leaked key that the cluster paid for must exit")

	retired.Adopted = wire.Stake{AmountGwei: 32e9}
	require.True(t, staysWhenPoolExits(retired))

	inUse := retired
	inUse.State = wire.KeyStateShared
	inUse.RetiredReason = ""
	require.False(t, staysWhenPoolExits(inUse))
}
