package checks

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

// keystoreWarning returns the item about keystores, on a chain that has justified only epoch 6.
func keystoreWarning(t *testing.T, c *factstest.Cluster) *Item {
	t.Helper()
	f := c.Facts()
	f.Outlook.Finality = watcher.Finality{Head: 30, Justified: 6}
	return onlyItemOf(t, &keystoreSources, f)
}

func TestKeystoreWarningIsHiddenFromOtherPools(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	c.Must(fsmpb.NewCommand(&fsmpb.ObserveJustified{Epoch: 20, PresentEpoch: 30}))
	it := keystoreWarning(t, c)
	require.True(t, it.Scope.IsVisibleTo(c.TokenOfPod(t, "ns", "files", "default")))
	require.False(t, it.Scope.IsVisibleTo(c.TokenOfPod(t, "ns", "files", "other")))
}

func TestKeystoreWarningForOnePoolIsHiddenFromThePodsOfAnother(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	c.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "second", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"team"}, External: true, AmountGwei: 32e9,
		WithdrawalAddress: bytes.Repeat([]byte{1}, 20),
	}}))
	c.Must(fsmpb.NewCommand(&fsmpb.MoveKeys{Pubkeys: [][]byte{c.ImportKey()}, Pool: "second"}))
	c.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: factstest.Pod("team", "files"), Keys: 1, Pool: "second"}))
	require.Len(t, c.View().Allocation("team", "files").GetKeys(), 1)
	c.Must(fsmpb.NewCommand(&fsmpb.ObserveJustified{Epoch: 20, PresentEpoch: 30}))
	c.Must(fsmpb.NewCommand(&fsmpb.ConfirmChain{
		Keystores: true, JustifiedEpoch: 6, HeadSlot: 30 * 32, SlotsPerEpoch: 32,
	}))

	it := keystoreWarning(t, c)
	require.Equal(t, "keysteward keys history confirm-chain --pool default", it.Command)
	require.True(t, it.Scope.IsVisibleTo(factstest.ViewerOfNamespace("ns")))
	require.False(t, it.Scope.IsVisibleTo(factstest.ViewerOfNamespace("team")))
}
