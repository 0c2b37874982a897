package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/signer"
)

func TestItemAboutTheClusterShowsLimitedCallersOnlyItsTitle(t *testing.T) {
	t.Parallel()
	const secret = "secret"
	for _, s := range []scope.Scope{scope.Everyone(), scope.Cluster().AlsoFor(scope.Pod("ns", "files"))} {
		it := Item{Kind: FundsLow, Scope: s, Title: "t", Object: secret, Text: secret, Action: secret, Command: secret}
		w := it.ToWire(factstest.ViewerOfNamespace("ns"))
		require.Equal(t, "t", w.Title)
		require.NotContains(t, w.Object+w.Text+w.Action+w.Command, secret)
		require.Equal(t, secret, it.ToWire(&access.Caller{}).Text)
	}
}

func TestForkItemNamesOnlyTheCallersOwnPods(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	f := c.Facts(facts.Report{Clients: []signer.ClientNote{
		{Namespace: "ns", Pod: "mine", Pool: "lido", GloasEpoch: new(uint64(7))},
		{Namespace: "ns", Pod: "theirs", Pool: "acme", GloasEpoch: new(uint64(7)), NeedsBuilders: true},
	}})
	f.Gloas = watcher.Fork{Name: "Gloas", Epoch: 110, At: f.At.Add(10 * f.Epoch)}
	it := onlyItemOf(t, &forkReadiness, f)
	text := it.ToWire(c.ViewerOfPool(t, "lido")).Text
	require.Contains(t, text, "ns/mine")
	require.NotRegexp(t, "theirs|acme", text)
	require.False(t, it.Scope.IsVisibleTo(c.ViewerOfPool(t, "other")))
}

func TestWaitingDepositsConcernOnlyPoolsThatNeedOne(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	address := make([]byte, 20)
	address[0] = 1
	for name, s := range map[string]*fsmpb.PoolSettings{
		"shared": {Copies: 1, SharedKeys: 2}, "idle": {}, "external": {External: true},
	} {
		s.WithdrawalAddress = address
		s.AmountGwei = 32e9
		s.Namespaces = []string{"ns"}
		c.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: name, Settings: s}))
	}
	c.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: factstest.Pod("ns", "waits"), Keys: 1, Pool: "external"}))
	it := onlyItemOf(t, &pendingDeposits, c.Facts())
	for pool, sees := range map[string]bool{"shared": true, "idle": false, "external": false, "default": false} {
		require.Equal(t, sees, it.Scope.IsVisibleTo(c.ViewerOfPool(t, pool)), pool)
	}
}
