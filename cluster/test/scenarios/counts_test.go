//go:build integration

package scenarios

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/local"
)

// keyFacts is what every list must say alike about a key.
type keyFacts struct {
	state string
	pods  []string
}

func factsOf(key wire.Key) keyFacts {
	facts := keyFacts{state: string(key.State)}
	if key.Pods != nil {
		for _, pod := range *key.Pods {
			facts.pods = append(facts.pods, pod.Namespace+"/"+pod.Pod)
		}
	}
	slices.Sort(facts.pods)
	return facts
}

func TestKeyCountsAgreeInAllLists(t *testing.T) {
	t.Parallel()
	l := launch(t, t.TempDir(), "--examples", "3", "--validators", "1", "--shared", "3",
		"--node-flag=--rest-after-proof=1h").up()
	l.addKeysWithoutPods()
	counts := map[string]int64{"held": 4, "shared": 6, "resting": 4, "offered": 2, "retired": 1, "free": 1}
	// Shares can still move, so the lists are read again until they agree.
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		keys := map[string]keyFacts{}
		counted := map[string]int64{}
		for _, key := range printedJSON[wire.KeyPage](c, l, "keys", "list").Keys {
			keys[key.Pubkey] = factsOf(key)
			counted[string(key.State)]++
			if key.State == wire.KeyStateShared {
				require.Len(c, keys[key.Pubkey].pods, 2)
			}
		}
		require.Equal(c, counts, counted)
		for pubkey, facts := range keys {
			require.Equal(c, facts, factsOf(printedJSON[wire.Key](c, l, "keys", "show", pubkey)))
		}
		requireAssignments(c, keys, printedJSON[wire.Assignments](c, l, "assignments", "--consistency", "linearizable"))
		require.Equal(c, keys, l.keysOfCSV(c))
	}, patience, 100*time.Millisecond)

	status, _ := l.keysteward("status") // The offered keys may need attention.
	require.Contains(t, status, "4 held and 6 shared by 5 pods")
	for _, n := range l.file().Nodes {
		figures := get[wire.Overview](t, n.API+"/v1/overview", l.file().AdminTokenFile).Keys
		for state, count := range counts {
			require.Equal(t, count, figures.Counts[state], state)
		}
		require.Equal(t, []wire.NamespaceFigures{{Name: defaultNamespace, Pods: 5, Keys: 10}}, figures.Namespaces)
		_, page := ask(t, http.MethodGet, n.API+"/ui/overview", l.file().AdminTokenFile, "text/html", nil)
		require.Contains(t, string(page), "10 validator keys are in use")
		require.Contains(t, string(page), "in 5 pods: 4 held, 6 shared")
	}
}

// addKeysWithoutPods adds keys that are free, retired, in quarantine, and offered to another payer.
func (l *launcherProcess) addKeysWithoutPods() {
	l.t.Helper()
	do := func(name string, args ...string) {
		l.t.Helper()
		out, err := l.keysteward(name, args...)
		require.NoError(l.t, err, out)
	}
	do("allocate", "--pod", "gone", "--keys", "2", "--remote-signer",
		"--signer-url", "http://127.0.0.1:9000", "--layout", "lighthouse", "--out", l.t.TempDir())
	do("release", "--pod", "gone")
	do("keys", "retire", printedJSON[wire.KeyPage](l.t, l, "keys", "list", "--state", "free").Keys[0].Pubkey,
		"--reason", "test")
	do("release", "--pod", "validator-1")
	do("release", "--pod", "validator-2")

	admin, err := client.New(client.Config{
		Servers:   []string{l.file().Nodes[0].API},
		TokenFile: l.file().AdminTokenFile,
	})
	require.NoError(l.t, err)
	defer admin.Close()
	_, err = admin.Pool("customer").Put(l.t.Context(), wire.PoolSpec{
		Namespaces:        []string{defaultNamespace},
		Payer:             wire.PoolSpecPayerPayerExternal,
		WithdrawalAddress: local.WithdrawalAddress,
	})
	require.NoError(l.t, err)
	do("keys", "generate", "--pool", "customer", "--count", "2", "--out", filepath.Join(l.t.TempDir(), "deposits.json"))
}

func printedJSON[T any](t require.TestingT, l *launcherProcess, name string, args ...string) (value T) {
	out, err := l.keysteward(name, append(args, "-o", "json")...)
	require.NoError(t, err, out)
	require.NoError(t, json.Unmarshal([]byte(out), &value))
	return value
}

func requireAssignments(t require.TestingT, keys map[string]keyFacts, list wire.Assignments) {
	pods := map[string][]string{}
	for _, a := range list.Assignments {
		for _, key := range a.Keys {
			if a.State == wire.AllocationStateHeld {
				pods[key] = append(pods[key], a.Namespace+"/"+a.Pod)
			}
		}
	}
	for pubkey, facts := range keys {
		require.ElementsMatch(t, facts.pods, pods[pubkey], facts.state)
	}
}

// stateInAPI has the states for which the page and its CSV have other words than the API.
var stateInAPI = map[string]string{"assigned": "held", "quarantined": "resting"}

func (l *launcherProcess) keysOfCSV(t require.TestingT) map[string]keyFacts {
	_, text := ask(l.t, http.MethodGet,
		l.file().Nodes[0].API+"/assignments.csv", l.file().AdminTokenFile, "text/csv", nil)
	lines, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	require.NoError(t, err)
	keys := map[string]keyFacts{}
	for _, line := range lines[1:] {
		require.NotContains(t, keys, line[0], "a key has two lines")
		pods := slices.Sorted(strings.FieldsSeq(line[slices.Index(lines[0], "pods")]))
		keys[line[0]] = keyFacts{state: cmp.Or(stateInAPI[line[1]], line[1]), pods: pods}
	}
	return keys
}
