package cli

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestConfirmChainChangesNothingWithoutTheOperatorsWord(t *testing.T) {
	t.Parallel()
	const command = "keys history confirm-chain"
	cluster := clienttest.Start(t, 1)
	cluster.RaiseFeatureLevel()
	sh := at(cluster)
	sh.rejects(t, command, ExitUsage, "exactly one of")
	sh.rejects(t, command+" --all --pool default", ExitUsage, "exactly one of")
	sh.export("ALL=true").rejects(t, command, ExitUsage, "exactly one of")
	sh.rejects(t, command+" --all --yes", ExitFailure, "--beacon-api")

	var confirmations atomic.Int32
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, "/confirm-chain") {
			return false
		}
		if !r.URL.Query().Has("dryRun") {
			confirmations.Add(1)
		}
		clienttest.Answer(w, wire.ConfirmedChain{JustifiedEpoch: 6, Lowered: 3, Unaffected: 1, LeftOut: 2})
		return true
	}
	sh.rejects(t, command+" --all", ExitUsage, "--yes")
	sh.export("YES=true").rejects(t, command+" --all", ExitUsage, "--yes")
	require.Zero(t, confirmations.Load())

	got := sh.run(t, strings.Fields(command+" --all --yes")...)
	require.Zero(t, got.code, got.err)
	require.Equal(t, "3 keys can now attest with source epoch 6; 1 already could\n", got.out)
	require.Contains(t, got.err, "2 keys left out")
	require.EqualValues(t, 1, confirmations.Load())
}
