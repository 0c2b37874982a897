package servertest

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// An adopted key is quarantined until an operator confirmation, then assigned like any other key.
func TestAdoptedKeyIsQuarantined(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	secret, err := testSeed().SigningKey(2)
	require.NoError(t, err)
	public := secret.PublicKey()
	h.node.AdoptKey(testSeed(), 2)
	k := h.key(secret)
	require.Equal(t, wire.KeyStateResting, k.State)
	require.False(t, k.Imported)
	require.Equal(t, int64(2), k.Index)
	require.Equal(t, "m/12381/3600/2/0/0", k.Path)
	require.Equal(t, int64(9), k.Adopted.BlockNumber)
	require.Equal(t, int64(32_000_000_000), k.Adopted.AmountGwei)
	require.Contains(t, k.RestsUntil, "confirm-stopped")

	require.Equal(t, http.StatusNoContent, h.confirm(access.RoleOperator, public.String(), k.Fence).Code)
	h.node.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 60_000}))
	require.Equal(t, wire.KeyStateFree, h.key(secret).State)
	require.Equal(t, []string{public.String()}, read[wire.Allocation](t, h.allocate("web-0", "uid-1", 1, "")).Keys)
}

func TestPodLearnsThatDepositsWaitForAdoptedKeys(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.RaiseFeatureLevel()
	h.node.AdoptKey(testSeed(), 2)
	reason := read[wire.PendingAllocation](t, h.allocate("web-0", "uid-1", 1, "")).Reason
	require.Equal(t, "adopted-keys", reason.Code)
	require.Regexp(t, "keys confirm-stopped.*keys retire", reason.Detail)
}
