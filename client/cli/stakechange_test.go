package cli

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

func TestUnavailableBeaconNodeIsNamed(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster, key := staking(t)
		cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
			exit := strings.HasSuffix(r.URL.Path, "/exit")
			if exit {
				clienttest.Problem(w, http.StatusServiceUnavailable, "beacon-unavailable",
					"beacon node http://beacon:5052 failed")
			}
			return exit
		}
		got := at(cluster).run(t, "keys", "exit", key, "--yes", "--timeout", "1s")
		require.Equal(t, ExitUnknown, got.code)
		require.Contains(t, got.err, "http://beacon:5052")
		require.Contains(t, got.err, "check the beacon node")
		require.NotContains(t, got.err, "no server could answer")
		require.NotContains(t, got.err, "servers are running")
	})
}

func TestStakeChangeWaitReportsTheChainsResult(t *testing.T) {
	t.Parallel()
	cluster, key := staking(t)
	var asked atomic.Int32
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasPrefix(r.URL.Path, "/v1/stake-changes/") {
			return false
		}
		s := wire.StakeChange{
			ID: "a", State: wire.StakeChangeStateFinal, TxHash: "0x01", BeaconChain: "awaited",
			Operation: wire.StakeOperation{Kind: wire.StakeOperationKindExit, Pubkey: key},
		}
		if asked.Add(1) > 1 {
			s.State = wire.StakeChangeStateFailed
			s.BeaconChain = "ignored"
			s.Reason = "the beacon chain ignored the request"
		}
		clienttest.Answer(w, s)
		return true
	}
	got := at(cluster).run(t, "deposits", "withdraw", key, "--exit", "--wait", "--id", "a")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.out, "beacon chain: awaited")
	require.Contains(t, got.err, "ignored the request")
}
