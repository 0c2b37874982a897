package cli

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestKubectlFormsAreAccepted(t *testing.T) {
	t.Parallel()
	sh := at(clusterWithKeys(t))
	for form, line := range map[string]string{
		"get pods -A": "assignments", "get -A pods": "assignments",
		"get keys --all-namespaces": "keys list", "get nodes -A": "cluster status",
		"get pools -A": "pools list", "get pod validator-0": "assignments validator-0",
		"get key 8c04":        "keys show 8c04",
		"get pod/validator-0": "assignments validator-0", "describe po/default/validator-0": "describe pod validator-0",
		"get -o json key/8c04": "keys show 8c04 -o json", "get node/node-2 -o name": "cluster status node-2 -o name",
		"get --help": "help get", "describe pods": "assignments",
		"describe pod validator-0 -o json":       "assignments validator-0 -o json",
		"describe pod --pod default/validator-0": "describe pod validator-0",
	} {
		require.Equal(t, sh.prints(t, line), sh.prints(t, form), form)
	}
	sh.rejects(t, "get pods -A -n other", ExitUsage, "contradicts the namespace")
	sh.rejects(t, "get pod/nothing", ExitFailure, `pod "nothing" not found`)
	sh.rejects(t, "get pod/", ExitUsage, "is empty")
	sh.rejects(t, "get pod/a pod/b", ExitUsage, "see keysteward get pod --help")
	sh.rejects(t, "get pds -o json", ExitUsage, "did you mean pods?")
	sh.rejects(t, "describe frob/a", ExitUsage, `unknown command "frob/a"`)
	sh.rejects(t, "get", ExitUsage, "needs a subcommand")
}

func TestKubectlHabitsGetTheRightSuggestion(t *testing.T) {
	t.Parallel()
	for line, command := range map[string]string{
		"pods": "get pods", "pod a": "get pods", "po -A": "get pods", "Pods": "get pods",
		"nodes": "get nodes", "node": "get node",
		"members": "get members", "events": "get events", "event": "get events",
		"logs -f a": "get events", "top pods": "status",
		"get logs": "events", "describe log": "events", "cordon a": "pause", "key list": "keys",
		"pool get a": "pools", "logn": "login",
	} {
		shell{}.rejects(t, line, ExitUsage, "did you mean "+command+"?")
	}
	root := New("test")
	for word, command := range kubectlEquivalents {
		words := strings.Fields(command)
		found, rest, err := root.Find(words)
		require.NoError(t, err, word)
		require.NotEqual(t, root, found, word)
		require.Regexp(t, `^(--\w+)?$`, strings.Join(rest, " "), word)
	}
}

func TestDescribePodSaysWhyItsKeysAreQuarantined(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKeys(t)
	cluster.RestOnRelease = true
	sh := at(cluster)
	sh.prints(t, "release validator-0")
	require.Contains(t, sh.prints(t, "describe pod validator-0"),
		"default/validator-0: keys are quarantined until there is proof")
	require.NotContains(t, sh.prints(t, "get pods"), "quarantined until")
}

func TestReleaseTakesThePodAsAnArgument(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKeys(t)
	sh := at(cluster)
	sh.rejects(t, "release validator-0 --pod validator-1", ExitUsage, "takes one pod")
	sh.rejects(t, "release validator-0 validator-1", ExitUsage, "at most one pod")
	sh.rejects(t, "release default/validator-0 -n other", ExitUsage, "is not in --namespace other")
	require.Empty(t, deletes(t, cluster))

	sh.export("POD=validator-1", "NAMESPACE=other").prints(t, "release default/validator-0")
	require.Nil(t, cluster.Allocation("default", "validator-0"))
	require.NotNil(t, cluster.Allocation("default", "validator-1"))
}

func TestSeedIndexIsNotTakenForAValidatorIndex(t *testing.T) {
	t.Parallel()
	sh := at(clusterWithKeys(t))
	require.Contains(t, sh.prints(t, "get keys"), "INDEX is the index in the seed, as in seed:2")
	sh.rejects(t, "keys show index:2", ExitFailure, "write seed:2.")
	require.Regexp(t, `index in the seed +2 \(seed:2\)`, sh.prints(t, "keys show seed:2"))
}

func TestAdviceWithoutCredentialsIsForThisProgram(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = refuse(http.StatusUnauthorized, client.TypeUnauthenticated, "use curl --location-trusted")
	got := shell{}.run(t, "keys", "list", "--server", cluster.URLs()[0])
	require.Equal(t, ExitFailure, got.code)
	require.Regexp(t, `this command has none \(401 unauthenticated.*\nkeysteward: run keysteward login, or `, got.err)
	require.NotContains(t, got.err, "curl")
	at(cluster).rejects(t, "keys list", ExitFailure, "use curl")
}

func TestAllocateMentionsItsDeposits(t *testing.T) {
	t.Parallel()
	for reason, pays := range map[string]bool{"generating": true, "quarantine": false} {
		cluster := clienttest.Start(t, 1)
		answered := false
		cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
			if answered || r.Method != http.MethodPost {
				return false
			}
			answered = true
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusAccepted)
			writeAnswer(w, wire.PendingAllocation{
				ClusterID: clienttest.ClusterID,
				Namespace: "default",
				Pod:       "a",
				PodUID:    "u",
				Keys:      2,
				Missing:   2,
				Reason:    wire.Reason{Code: reason},
			})
			return true
		}
		got := at(cluster).run(t, allocateArgs(filepath.Join(t.TempDir(), "keys"), "a", "2", "teku",
			"--kdf", "fast", "--pod-uid", "u")...)
		require.Zero(t, got.code, got.err)
		const sentence = "lacked 2 free keys, so it paid deposits: see keysteward deposits list --pod default/a"
		require.Equal(t, pays, strings.Contains(got.err, sentence), got.err)
	}
}

func TestHelpNamesTheProgramToTry(t *testing.T) {
	t.Parallel()
	require.Contains(t, shell{}.prints(t, "--help"), "run keysteward-local")
}
