package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestClusterStatusShowsDepositIndex(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3)
	cluster.DepositEvents = map[int]wire.DepositEvents{
		0: {NextBlock: 813, Head: 812, Events: 20, Complete: true},
		1: {NextBlock: 500, Head: 999, Events: 7},
		2: {NextBlock: 500, Head: 999, Waiting: wire.Reason{Code: "event-index-failed", Detail: "no space left on device"}},
	}
	got := at(cluster).run(t, "cluster", "status")
	require.Zero(t, got.code, got.err)
	require.NotContains(t, got.out, "node-1: deposit index")
	require.Contains(t, at(cluster).prints(t, "cluster status -o wide"), "node-1: deposit index up to date at block 812, 20 events\n")
	require.Contains(t, got.out, "node-2: deposit index at block 500 of 999 (50 %), 7 events\n")
	require.Contains(t, got.out, "; waiting: no space left on device (event-index-failed)\n")
	require.Contains(t, at(cluster).run(t, "cluster", "status", "-o", "json").out, `"nextBlock": 500`)
}

func TestClusterStatusShowsDifferentDepositSettings(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3)
	cluster.Terms = map[int]string{1: "amount-gwei=1", 2: "amount-gwei=1"}
	require.NotContains(t, at(cluster).run(t, "cluster", "status").out, "amount")
	cluster = clienttest.Start(t, 3)
	cluster.Terms = map[int]string{1: "amount-gwei=1", 2: "amount-gwei=2"}
	got := at(cluster).run(t, "cluster", "status")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "node-2 has different deposit settings: amount-gwei=1\n")
	require.Contains(t, got.out, "node-3 has different deposit settings: amount-gwei=2\n")
	require.NotContains(t, got.out, "node-1 has")
}
