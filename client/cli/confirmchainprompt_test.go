package cli

import (
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

const confirmChainLine = "keys history confirm-chain "

// confirmingOnlyDryRuns returns a shell whose cluster answers a dry run with the plan, and refuses
// the confirmation itself.
func confirmingOnlyDryRuns(t *testing.T, plan wire.ConfirmedChain) shell {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch {
		case !strings.HasSuffix(r.URL.Path, "/confirm-chain"):
			return false
		case r.URL.Query().Has("dryRun"):
			clienttest.Answer(w, plan)
		default:
			clienttest.Problem(w, http.StatusConflict, "wrong-state", "the beacon nodes disagree")
		}
		return true
	}
	return at(cluster)
}

func TestConfirmChainSendsNothingIfNoKeyNeedsIt(t *testing.T) {
	t.Parallel()
	plan := wire.ConfirmedChain{JustifiedEpoch: 6, HighestJustifiedEpoch: 20, Unaffected: 1}
	sh := confirmingOnlyDryRuns(t, plan)
	require.Contains(t, sh.prints(t, confirmChainLine+"--all --yes"), "1 already could")
}

func TestConfirmChainForKeystoresNamesItsScope(t *testing.T) {
	t.Parallel()
	plan := wire.ConfirmedChain{JustifiedEpoch: 6, HighestJustifiedEpoch: 20}
	sh := confirmingOnlyDryRuns(t, plan)
	sh.terminal = true
	sh.stdin = bytes.NewBufferString("confirm\n")
	got := sh.run(t, strings.Fields(confirmChainLine+"--keystores")...)
	require.Contains(t, got.err, "this chain for all pods that have or had keystores")
	require.Contains(t, got.err, "the beacon nodes disagree")
	require.Equal(t, ExitFailure, got.code)
}

func TestConfirmChainTakesKeysOnlyWithoutAWiderSelection(t *testing.T) {
	t.Parallel()
	sh := confirmingOnlyDryRuns(t, wire.ConfirmedChain{JustifiedEpoch: 6, Unaffected: 1})
	key := keyWith("a1", 7).Pubkey
	require.Contains(t, sh.prints(t, confirmChainLine+key), "1 already could")
	sh.rejects(t, confirmChainLine+"--all "+key, ExitUsage, "exactly one of")
}
