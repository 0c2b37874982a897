package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func withImportedKeys(t *testing.T, count byte) (cluster *clienttest.Cluster, keys []string) {
	t.Helper()
	cluster = clienttest.Start(t, 1)
	for i := range count {
		secret := foreignKey(t, i)
		keys = append(keys, secret.PublicKey().String())
		cluster.ImportKeys(secret)
	}
	return cluster, keys
}

func TestListOfKeysNeedsFewRequests(t *testing.T) {
	t.Parallel()
	cluster, keys := withImportedKeys(t, 100)
	file := writeFile(t, strings.Join(keys, "\n"))
	for _, line := range []string{
		"confirm-stopped --without-deposit", "retire --force --reason x", "unretire", "erase --yes",
	} {
		before := len(cluster.Requests())
		got := at(cluster).run(t, strings.Fields("keys "+line+" --keys-file "+file)...)
		require.Equal(t, line == "erase --yes", got.code != ExitOK, got.err)
		require.Less(t, len(cluster.Requests())-before, 10, line)
	}
}

func TestRetireStopsAtTheFirstRefusedKey(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	keys := paidKeys(t, cluster, 8)
	cluster.ImportKeys(foreignKey(t, 1))
	onlyCopy := foreignKey(t, 1).PublicKey().String()
	got := sh.run(
		t,
		slices.Concat([]string{"keys", "retire", "--reason", "x"}, keys[:4], []string{onlyCopy}, keys[4:])...)
	require.Equal(t, ExitFailure, got.code)
	require.Regexp(t, "4 of 9 keys retired: retire key "+onlyCopy+": .*only-copy.*--force", got.err)
	require.Equal(t, strings.Join(keys[:4], " is retired (operator: x)\n")+" is retired (operator: x)\n", got.out)
	require.Equal(t, keys[:4], strings.Fields(sh.prints(t, "keys list --state retired -o name")))
}

func TestBatchContinuesAfterShortAndLostAnswers(t *testing.T) {
	t.Parallel()
	cluster, keys := withImportedKeys(t, 4)
	var attempts atomic.Int32
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/keys/retire" {
			return false
		}
		switch attempts.Add(1) {
		case 1:
			cluster.Serve(node, httptest.NewRecorder(), r)
			clienttest.Problem(w, http.StatusServiceUnavailable, "outcome-unknown", "who knows")
		case 2:
			clienttest.Answer(w, wire.KeyResults{Results: []wire.KeyResult{
				{Pubkey: keys[0], Key: wire.Key{Pubkey: keys[0]}},
				{Pubkey: keys[1], Problem: wire.Problem{Type: "no-leader", Status: http.StatusServiceUnavailable}},
				{Pubkey: keys[2], Key: wire.Key{Pubkey: keys[2]}},
			}})
		default:
			return false
		}
		return true
	}
	out := at(cluster).prints(t, "keys retire --force --reason x "+strings.Join(keys, " "))
	for _, key := range keys {
		require.Equal(t, 1, strings.Count(out, key), out)
	}
}

func TestRefusalAfterALostAnswerLeavesTheKeysInDoubt(t *testing.T) {
	t.Parallel()
	cluster, keys := withImportedKeys(t, 4)
	var attempts atomic.Int32
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Path != "/v1/keys/retire":
			return false
		case attempts.Add(1) == 1:
			cluster.Serve(node, httptest.NewRecorder(), r)
			clienttest.Problem(w, http.StatusServiceUnavailable, "outcome-unknown", "who knows")
		default:
			clienttest.Problem(w, http.StatusForbidden, "forbidden", "no longer")
		}
		return true
	}
	got := at(cluster).run(t, append([]string{"keys", "retire", "--force", "--reason", "x"}, keys...)...)
	require.Regexp(t, `at least 0 of 4 keys retired: .*\(and 3 more\).*unknown.*keys list --state retired`, got.err)
}

func TestStaleFenceCountsAsConfirmedOnlyIfALostAnswerExplainsIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		isLost bool
		state  wire.KeyState
		code   int
	}{
		{true, wire.KeyStateHeld, ExitOK},
		{true, wire.KeyStateResting, ExitFailure},
		{false, wire.KeyStateHeld, ExitFailure},
	} {
		cluster, keys := withImportedKeys(t, 1)
		var asked atomic.Bool
		cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
			switch {
			case r.URL.Path != "/v1/keys/confirm-stopped":
				return false
			case c.isLost && !asked.Swap(true):
				clienttest.Problem(w, http.StatusServiceUnavailable, "outcome-unknown", "who knows")
			default:
				stale := wire.Problem{Type: "stale-fence", Status: http.StatusConflict}
				result := wire.KeyResult{Pubkey: keys[0], Key: wire.Key{State: c.state}, Problem: stale}
				clienttest.Answer(w, wire.KeyResults{Results: []wire.KeyResult{result}})
			}
			return true
		}
		require.Equal(t, c.code, at(cluster).run(t, "keys", "confirm-stopped", keys[0]).code, "%+v", c)
	}
}

// received returns the output of a command, and the bytes of all answers that it got.
func received(t *testing.T, cluster *clienttest.Cluster, size *atomic.Int64, line string) (string, int64) {
	t.Helper()
	size.Store(0)
	out := at(cluster).prints(t, line)
	return out, size.Load()
}

func TestCommandsAboutFewKeysDoNotFetchAll(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	var size atomic.Int64
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		cluster.Serve(node, countingWriter{w, &size}, r)
		return true
	}
	for pod, keys := range map[string]int{"small": 2, "large": 60} {
		at(cluster).prints(t,
			fmt.Sprintf("allocate --remote-signer --layout teku --pod %s --keys %d --out %s", pod, keys, t.TempDir()))
	}
	_, all := received(t, cluster, &size, "keys list")
	for line, lines := range map[string]int{
		"keys list --pod small -o name":                          2,
		"deposits list --pod small -o name":                      2,
		"deposits show seed:7":                                   0,
		"audit list --last 2 --no-headers -o json":               0,
		"audit list --last 1 --action key. --no-headers -o json": 0,
	} {
		out, few := received(t, cluster, &size, line)
		require.Less(t, few, all/3, line)
		if lines > 0 {
			require.Len(t, strings.Fields(out), lines, line)
		}
	}
	dir := newFolder(t)
	dir.put("a.json", encrypted(t, foreignKey(t, 1)))
	_, few := received(t, cluster, &size, "keys import "+dir.path+" --password-file "+passwordFile(t))
	require.Less(t, few, all/3)
}

type countingWriter struct {
	http.ResponseWriter

	size *atomic.Int64
}

func (w countingWriter) Write(data []byte) (int, error) {
	w.size.Add(int64(len(data)))
	return w.ResponseWriter.Write(data)
}
