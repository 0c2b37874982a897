package checks

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestLiftedBanOnKeystoresIsShownToThePoolForADay(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	for _, isBanned := range []bool{true, false} {
		c.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "lido", Settings: &fsmpb.PoolSettings{
			Namespaces: []string{"team"}, External: true, AmountGwei: 32e9,
			WithdrawalAddress: bytes.Repeat([]byte{1}, 20), NoKeystores: isBanned,
		}}))
	}
	f := c.Facts()

	it := onlyItemOf(t, &liftedBans, f)
	require.Equal(t, "lido", it.Object)
	require.True(t, it.Scope.IsVisibleTo(c.ViewerOfPool(t, "lido")))
	require.False(t, it.Scope.IsVisibleTo(c.ViewerOfPool(t, "default")))
	require.False(t, it.Scope.IsVisibleTo(factstest.ViewerOfNamespace("team")))

	f.At = f.At.Add(24 * time.Hour)
	require.Empty(t, itemsOf(t, &liftedBans, f))
}
