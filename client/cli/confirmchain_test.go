package cli

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestConfirmChainNeedsOperatorConfirmation(t *testing.T) {
	t.Parallel()
	const command = "keys history confirm-chain"
	cluster := clienttest.Start(t, 1)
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

func TestConfirmChainWarnsOfAHigherJustifiedEpoch(t *testing.T) {
	t.Parallel()
	const command = "keys history confirm-chain"
	const warning = "reported epoch 20 as justified, but the chain has justified only epoch 6"
	cluster := clienttest.Start(t, 1)
	var highest, confirmations atomic.Int64
	highest.Store(20)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, "/confirm-chain") {
			return false
		}
		var body wire.ChainConfirmation
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return true
		}
		answer := wire.ConfirmedChain{JustifiedEpoch: 6, HighestJustifiedEpoch: highest.Load()}
		if !body.Keystores {
			answer.Lowered = 1
		}
		if !r.URL.Query().Has("dryRun") {
			confirmations.Add(1)
			highest.Store(0)
		}
		clienttest.Answer(w, answer)
		return true
	}
	sh := at(cluster)
	sh.rejects(t, command+" --all --keystores", ExitUsage, "exactly one of")
	sh.export("KEYSTORES=true").rejects(t, command, ExitUsage, "exactly one of")
	for _, flag := range []string{" --all", " --keystores"} {
		got := sh.run(t, strings.Fields(command+flag)...)
		require.Equal(t, ExitUsage, got.code)
		require.Contains(t, got.err, warning)
	}
	require.Zero(t, confirmations.Load())
	for _, wantText := range []string{"lowered from epoch 20 to 6", "nothing to lower"} {
		got := sh.run(t, strings.Fields(command+" --keystores --yes")...)
		require.Zero(t, got.code, got.err)
		require.Contains(t, got.out, wantText)
		require.EqualValues(t, 1, confirmations.Load())
	}
}

func TestAllocateWarnsOfAFileThatStopsAttestations(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	dir := t.TempDir()
	args := allocateArgs(filepath.Join(dir, "keys"), "a", "1", "teku",
		"--quiet", "--slashing-protection", filepath.Join(dir, "protection.json"))
	got := at(cluster).run(t, args...)
	require.Zero(t, got.code, got.err)
	require.NotContains(t, got.err, "justified")

	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		answer := httptest.NewRecorder()
		cluster.Serve(node, answer, r)
		maps.Copy(w.Header(), answer.Header())
		w.Header().Del("Content-Length")
		w.WriteHeader(answer.Code)
		const epochs = `"highestJustifiedEpoch":20,"justifiedEpoch":6,"genesisTime"`
		_, _ = io.WriteString(w, strings.Replace(answer.Body.String(), `"genesisTime"`, epochs, 1))
		return true
	}
	got = at(cluster).run(t, args...)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.err, "reported epoch 20 as justified, but the chain has justified only epoch 6")
	require.Contains(
		t,
		got.err,
		"until the chain justifies epoch 20. Attesting without the file can get the pod's keys slashed",
	)
}
