package cli

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/stakes"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// staking has a key whose validator is active.
func staking(t *testing.T) (cluster *clienttest.Cluster, key string) {
	t.Helper()
	cluster = clienttest.Start(t, 3)
	cluster.Beacon = &clienttest.BeaconNode{}
	giveKeys(t, cluster, "web-0", 1)
	return cluster, cluster.Key(0).PublicKey().String()
}

func TestKeysExit(t *testing.T) {
	t.Parallel()
	cluster, key := staking(t)
	sh := at(cluster)
	for answer, want := range map[string]string{
		"":      "repeat with --yes",
		"yes\n": "not confirmed: nothing was signed",
		"\n":    "not confirmed",
	} {
		sh.stdin = strings.NewReader(answer)
		got := sh.run(t, "keys", "exit", key)
		require.Equal(t, ExitFailure, got.code, answer)
		require.Contains(t, got.err, want)
		require.Regexp(t, key+` +7 +active_ongoing +32.012345678 ETH +from 20`, got.err)
		require.Contains(t, got.err, "cannot be undone")
		require.Regexp(t, `until 20\S+ \S+ UTC if a sync committee needs them`, got.err)
	}
	require.Empty(t, cluster.Beacon.Submitted())

	sh.stdin = strings.NewReader("exit\n")
	got := sh.run(t, "keys", "exit", key)
	require.Zero(t, got.code, got.err)
	require.Equal(t, "exit of validator 7 ("+key+") submitted\n", got.out)
	require.Len(t, cluster.Beacon.Submitted(), 1)

	got = sh.run(t, "keys", "exit", key, "--yes")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "is already exiting")
	require.Contains(t, got.err, "1 of 1 validator cannot exit now")
	require.Len(t, cluster.Beacon.Submitted(), 1)
}

func TestKeysExitPrintsTheSignedMessage(t *testing.T) {
	t.Parallel()
	cluster, key := staking(t)
	got := at(cluster).run(t, "keys", "exit", key, "--print", "--yes")
	require.Zero(t, got.code, got.err)
	require.Empty(t, cluster.Beacon.Submitted())
	var signed stakes.SignedExit
	require.NoError(t, json.Unmarshal([]byte(got.out), &signed))
	require.Equal(t, int64(7), signed.Message.ValidatorIndex)
	require.Contains(t, got.out, `"validator_index":"7"`, "numbers are strings")

	cluster = clienttest.Start(t, 1)
	giveKeys(t, cluster, "web-0", 1)
	got = at(cluster).run(t, "keys", "exit", key, "--yes")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "409 no-beacon-node")
	got = at(cluster).run(t, "keys", "exit", key, "--yes", "--print", "--validator-index", "0",
		"--capella-fork-version", "0x03000001")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.err, "its status is unknown")
	require.Contains(t, got.out, `"validator_index":"0"`)
}

func TestKeysExitWithAnIndexNeedsNoPreview(t *testing.T) {
	t.Parallel()
	cluster, key := staking(t)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/exit-previews" {
			return false
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Retry-After", "30")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"type":"beacon-unavailable","title":"Beacon node unavailable","status":503}`)
		return true
	}
	got := at(cluster).run(t, "keys", "exit", key, "--yes", "--print", "--validator-index", "7")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.err, "its status is unknown")
	require.Contains(t, got.out, `"validator_index":"7"`)
}

func TestKeysExitChecksArgumentsFirst(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	key := "0x" + zeros(96)
	for _, args := range [][]string{
		{},
		{"0x12"},
		{key, "--validator-index", "1"},
		{key, "0x" + zeros(95) + "1", "--print", "--validator-index", "1"},
		{key, "--print", "--validator-index", "-1"},
	} {
		got := at(cluster).run(t, append([]string{"keys", "exit"}, args...)...)
		require.Equal(t, ExitUsage, got.code, "%v: %s", args, got.err)
	}
	require.Empty(t, cluster.Requests())
}

// poolOfValidators returns the keys of the pool acme: one that exits, three by index, of which the
// last is queued, and one without a validator.
func poolOfValidators(t *testing.T) (*clienttest.Cluster, shell, []string) {
	t.Helper()
	cluster, sh := withPool(t)
	list := paidKeys(t, cluster, 5)
	slices.Reverse(list)
	cluster.Beacon.Change = func(key validator.PublicKey, v *clienttest.Validator) *clienttest.Validator {
		v.Index = uint64(slices.Index(list, key.String()))
		switch v.Index {
		case 0:
			v.Status = "active_exiting"
			v.ExitEpoch = 5
		case 3:
			v.Status = "pending_queued"
			v.ActivationEpoch = math.MaxUint64
		case 4:
			return nil
		}
		return v
	}
	return cluster, sh, list
}

func TestExitsAreSignedInAdvance(t *testing.T) {
	t.Parallel()
	cluster, sh, list := poolOfValidators(t)
	got := sh.run(t, "keys", "exit", "--print", "--yes", list[4], list[3], list[1])
	require.Equal(t, ExitFailure, got.code)
	require.Regexp(t, `^.*"validator_index":"3".*\n.*"validator_index":"1".*\n$`, got.out)
	require.Contains(t, got.err, "no exit was signed for 1 key")
	require.Contains(t, got.err, "1 of 2 validators cannot exit now: a signed exit becomes valid")

	sh.rejects(t, "keys exit --yes --pool acme", ExitFailure, "1 of 3 validators cannot exit now: nothing was signed")
	sh.rejects(t, "keys exit --yes --pool default "+list[1], ExitFailure, "is not in pool default")
	sh.rejects(t, "keys exit --yes --pool acme --count 1", ExitUsage, "--count needs --print or --out")
	require.Equal(t, ExitUsage, sh.run(t, "keys", "exit", "--yes", list[1], "--out", "").code)
	require.Empty(t, cluster.Beacon.Submitted())
}

func TestExitsAreWrittenToAFolder(t *testing.T) {
	t.Parallel()
	cluster, sh, list := poolOfValidators(t)
	dir := filepath.Join(t.TempDir(), "exits")
	password := writeFile(t, "correct horse")
	line := "keys exit --yes --pool acme --out " + dir
	sh.rejects(t, line+" --password-file "+writeFile(t, "correct horse\n"), ExitUsage, "contains a newline")
	require.Equal(t, "1 signed exit written to "+dir+", 0 kept\n",
		sh.prints(t, line+" --count 1 --password-file "+password))
	oldest := contentOf(t, filepath.Join(dir, list[1]+".json"))
	sh.rejects(t, line, ExitFailure, "it is encrypted")
	sh.rejects(t, line+" --password-file "+writeFile(t, "another"), ExitFailure, "password")
	require.Equal(t, "2 signed exits written to "+dir+", 1 kept\n", sh.prints(t, line+" --password-file "+password))
	require.Equal(t, oldest, contentOf(t, filepath.Join(dir, list[1]+".json")))
	require.Empty(t, cluster.Beacon.Submitted())

	require.Regexp(t, `"function":"pbkdf2".*"pubkey":"","path":""`, oldest, "the ejector requires these")
	store, err := keystore.Parse([]byte(oldest))
	require.NoError(t, err)
	secret, err := keystore.ReadPassword(password)
	require.NoError(t, err)
	message, err := keystore.DecryptMessage(store, secret)
	require.NoError(t, err)
	require.Regexp(t,
		`^{"message":{"epoch":"\d+","validator_index":"1"},"signature":"0x[0-9a-f]{192}"}$`, string(message))
}
