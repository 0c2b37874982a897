package cli

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestClusterStatusShowsHealth(t *testing.T) {
	t.Parallel()
	const (
		ready = `"ready":true,"checks":[{"name":"disk","ok":true,"detail":"9 MiB of 10 MiB free"}]`
		full  = `"disk":{"low":true},"checks":[{"name":"disk",` +
			`"detail":"disk of /d is nearly full"},{"name":"unsealed","detail":"no key"}]`
		noLeader = `"checks":[{"name":"leader","detail":"no leader known"}]`
	)
	unknown := wire.Node{Lag: -1}
	silent := wire.Node{Lag: -1, Silent: true, AgeMs: 90_000}
	for name, test := range map[string]struct {
		leader   string
		nodes    [3]wire.Node
		readyz   [3]string // empty: no answer
		code     int
		wantText []string
	}{
		"healthy": {
			"n0",
			[3]wire.Node{1: {Lag: 7, AgeMs: 430}},
			[3]string{ready, ready, ready},
			ExitOK,
			[]string{`n1 +voter +ready +7 .* 400ms\n`, `the loss of \d voters?\n(WARNING.*\n)?$`},
		},
		"known only to the leader": {
			"n0",
			[3]wire.Node{1: {Lag: 5001, LowDisk: true}, 2: silent},
			[3]string{},
			ExitOK,
			[]string{`n0 +leader +ready `, `n1 +voter +disk-full,lagging `, `n2 +voter +unreachable .* 1m30s\n`},
		},
		"disks are judged by their state, not by their text": {
			"n0",
			[3]wire.Node{},
			[3]string{
				`"disk":{"low":true,"hangs":false},"checks":[{"name":"disk","detail":"cannot measure /d"}]`,
				`"disk":{"low":false,"hangs":true},"checks":[{"name":"disk","detail":"no answer"}]`,
				`"disk":{"low":false,"hangs":false},"checks":[{"name":"disk","detail":"/nearly full was replaced"}]`,
			},
			ExitOK,
			[]string{`n0 +leader +disk-full `, `n1 +voter +disk-hangs `, `n2 +voter +not-ready `},
		},
		"no quorum": {"n0", [3]wire.Node{1: silent, 2: silent}, [3]string{ready}, ExitFailure, []string{"NO QUORUM"}},
		"no leader": {
			"",
			[3]wire.Node{unknown, unknown, unknown},
			[3]string{noLeader, full},
			ExitFailure,
			[]string{
				"NO LEADER", `n0 +voter +not-ready `, "n0: leader: no leader known",
				`n1 +voter +sealed,disk-full `, `n2 +voter +no-answer `,
			},
		},
		"only a follower is reachable": {
			"n1",
			[3]wire.Node{unknown, unknown, unknown},
			[3]string{ready},
			ExitOK,
			[]string{"according to a follower"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := clienttest.Start(t, 3)
			for i, api := range cluster.URLs() {
				test.nodes[i].ID = fmt.Sprint("n", i)
				test.nodes[i].API = api
				test.nodes[i].Voter = true
			}
			cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
				switch own := test.readyz[node]; {
				case r.URL.Path != "/readyz":
					clienttest.Answer(w, wire.Cluster{
						ClusterID: clienttest.ClusterID,
						Leader:    test.leader,
						Nodes:     test.nodes[:],
					})
				case own == "":
					w.WriteHeader(http.StatusBadGateway)
				default:
					if own != ready {
						w.WriteHeader(http.StatusServiceUnavailable)
					}
					fmt.Fprintf(w, `{"node":"n%d",%s}`, node, own)
				}
				return true
			}
			got := at(cluster).run(t, "cluster", "status")
			require.Equal(t, test.code, got.code, got.err)
			for _, want := range test.wantText {
				require.Regexp(t, want, got.out)
			}
			got = at(cluster).run(t, "cluster", "status", "-o", "json")
			require.Equal(t, test.code, got.code, got.err)
			require.Contains(t, got.out, `"nodes"`)
		})
	}
}

func TestClusterStatusShowsDepositIndex(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3)
	cluster.DepositEvents = map[int]wire.DepositEvents{
		0: {NextBlock: 813, Head: 812, Events: 20, Complete: true},
		1: {NextBlock: 500, Head: 999, Events: 7},
		2: {
			NextBlock: 500,
			Head:      999,
			Waiting:   wire.Reason{Code: "event-index-failed", Detail: "no space left on device"},
		},
	}
	got := at(cluster).run(t, "cluster", "status")
	require.Zero(t, got.code, got.err)
	require.NotContains(t, got.out, "node-1: deposit index")
	require.Contains(t, at(cluster).prints(t, "cluster status -o wide"),
		"node-1: deposit index up to date at block 812, 20 events\n")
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
	require.Contains(t, got.out, "different deposit settings; node-2 has: amount-gwei=1\n")
	require.Contains(t, got.out, "different deposit settings; node-3 has: amount-gwei=2\n")
	require.NotContains(t, got.out, "node-1 has")
}
