package cli

import (
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestCommandsWarnOfAnExportAndOfASubmittedExit(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	key := paidKeys(t, cluster, 1)[0]
	out := t.TempDir()
	export := "keys export --yes --layout teku --out " + out + " " + key
	sh.prints(t, export)
	person := sh
	person.stdin = strings.NewReader("exit\n")
	require.Regexp(t, `(?s)warning: key `+key+`: .*exported.*cannot be undone`, person.warns(t, "keys exit "+key))
	for _, line := range []string{export, "keys import " + out, "keys retire --force --reason x " + key} {
		require.Contains(t, sh.warns(t, line+" --quiet"), "an exit of the validator is submitted", line)
	}
}

func TestFailedKeyCheckBlocksNoCommand(t *testing.T) {
	t.Parallel()
	for status, kind := range map[int]string{
		http.StatusNotFound:            "not-found",
		http.StatusInternalServerError: "internal",
	} {
		cluster, sh := withPool(t)
		keys := paidKeys(t, cluster, 2)
		sh.prints(t, "allocate --remote-signer --layout teku --pod p --pool acme --keys 2 --out "+t.TempDir())
		cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/v1/key-checks" {
				return false
			}
			clienttest.Problem(w, status, kind, "no such route")
			return true
		}
		require.Regexp(t, "not checked.*\nwarning: pod default/p loses 1 key",
			sh.warns(t, "keys move --pool default "+keys[0]))
		require.Contains(t, sh.warns(t, "keys exit --yes "+keys[0]), "not checked")
	}
}

func TestRecordedExitIsSubmittedDespiteALostAnswer(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	key := paidKeys(t, cluster, 1)[0]
	var lost atomic.Bool
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, "/exit") || lost.Swap(true) {
			return false
		}
		cluster.Serve(node, httptest.NewRecorder(), r)
		clienttest.Problem(w, http.StatusBadGateway, "bad-gateway", "answer of a proxy")
		return true
	}
	got := sh.run(t, "keys", "exit", key, "--yes")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "submitted")
	require.Contains(t, got.err, "warning: 1 exit submitted; the cluster keeps sending")
}

func TestStakeChangeThatCannotBeReadHasNotFailed(t *testing.T) {
	t.Parallel()
	cluster, key := staking(t)
	var asked atomic.Bool
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch {
		case !strings.HasPrefix(r.URL.Path, "/v1/stake-changes/"):
			return false
		case asked.Swap(true):
			clienttest.Problem(w, http.StatusInternalServerError, "internal", "answer of a proxy")
		default:
			op := wire.StakeOperation{Kind: wire.StakeOperationKindExit, Pubkey: key}
			clienttest.Answer(w, wire.StakeChange{ID: "a", State: wire.StakeChangeStatePlanned, Operation: op})
		}
		return true
	}
	at(cluster).rejects(t, "deposits withdraw --exit --id a "+key, ExitUnknown, "a continues")
}

func TestHangingCheckBlocksNoExit(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	key := paidKeys(t, cluster, 1)[0]
	cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/key-checks" {
			return false
		}
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
		return true
	}
	require.Contains(t, sh.warns(t, "keys exit --yes --timeout 5s "+key), "not checked")
	require.Len(t, cluster.Beacon.Submitted(), 1)
}

func TestRefusedExitFailsDespiteAnEarlierOne(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	exit := "keys exit --yes " + paidKeys(t, cluster, 1)[0]
	cluster.Beacon.Change = func(_ validator.PublicKey, v *clienttest.Validator) *clienttest.Validator {
		v.ExitEpoch = math.MaxUint64
		return v
	}
	sh.prints(t, exit)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, "/exit") {
			return false
		}
		w.Header().Set("Retry-After", "60")
		clienttest.Problem(w, http.StatusServiceUnavailable, "restore-unconfirmed", "nothing is signed")
		return true
	}
	sh.rejects(t, exit, ExitUnknown, "an earlier exit of this key is recorded")
}

func TestLargeMoveKeepsTheKeysOfAPodTogether(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	held := paidKeys(t, cluster, 3)
	sh.prints(t, "allocate --remote-signer --layout teku --pod p --pool acme --keys 3 --out "+t.TempDir())
	keys := slices.Concat(paidKeys(t, cluster, 999), held)
	warnings := sh.warns(t, "keys move --pool default "+strings.Join(keys, " "))
	require.Regexp(t, "3 keys .*pod default/p moves to pool default", warnings)
	require.NotContains(t, warnings, "loses")
	require.ElementsMatch(t, held, strings.Fields(sh.prints(t, "keys list --pool default --state held -o name")))
}

func TestImportWarnsOfLeavingAPausedPool(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	out := t.TempDir()
	sh.prints(t, "keys export --yes --layout teku --out "+out+" "+paidKeys(t, cluster, 1)[0])
	sh.prints(t, "pause --pool acme --reason x")
	require.NotContains(t, sh.warns(t, "keys import --dry-run "+out), "no longer covers")
	for _, line := range []string{"keys import --dry-run --pool default ", "keys import --pool default "} {
		warnings := sh.warns(t, line+out)
		require.Contains(t, warnings, "the pause of pool acme no longer covers 1 key")
		require.NotContains(t, warnings, "signing is paused")
	}
}

func TestReturningKeyWithoutAPoolNeedsOne(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	key := paidKeys(t, cluster, 1)[0]
	out := t.TempDir()
	sh.prints(t, "keys export --yes --layout teku --out "+out+" "+key)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/keys/lookup" {
			return false
		}
		clienttest.Answer(w, wire.KeyPage{Keys: []wire.Key{
			{Pubkey: key, State: wire.KeyStateRetired, Reimportable: true, Pool: "(none)"},
		}})
		return true
	}
	got := sh.run(t, "keys", "import", out)
	require.Equal(t, ExitFailure, got.code, got.err)
	require.Contains(t, got.out, "name a pool with --pool")
}
