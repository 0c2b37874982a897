package cli

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// refuse answers everything with a problem.
func refuse(status int, problemType, detail string) func(int, http.ResponseWriter, *http.Request) bool {
	return func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		clienttest.Problem(w, status, problemType, detail)
		return true
	}
}

// clusterWithKeys returns a cluster with keys for two pods.
func clusterWithKeys(t *testing.T) *clienttest.Cluster {
	t.Helper()
	cluster := clienttest.Start(t, 3)
	cluster.Members = []string{cluster.URLs()[0], cluster.URLs()[1], ""}
	cluster.PageSize = 2
	giveKeys(t, cluster, "validator-1", 2)
	giveKeys(t, cluster, "validator-0", 2)
	cluster.LackMoney()
	return cluster
}

// giveKeys has the cluster give keys to a pod.
func giveKeys(t *testing.T, cluster *clienttest.Cluster, pod string, keys int64) {
	t.Helper()
	c, err := client.New(client.Config{Servers: cluster.URLs(), Token: clienttest.Token, Dial: porttest.Dialer(t)})
	require.NoError(t, err)
	defer c.Close()
	a, _, err := c.Allocate(t.Context(),
		wire.AllocationRequest{Namespace: "default", Pod: pod, PodUID: "uid", Keys: keys}, 0)
	require.NoError(t, err)
	require.NotNil(t, a)
}

func TestTablesOfAllLists(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKeys(t)
	sh := at(cluster)
	key := cluster.Key(1).PublicKey().String()
	tests := map[string][]string{
		"assignments.golden":   {"assignments"},
		"keys.golden":          {"keys", "list"},
		"keys-free.golden":     {"keys", "list", "--state", "free"},
		"key.golden":           {"keys", "show", key},
		"deposits.golden":      {"deposits", "list"},
		"deposit.golden":       {"deposits", "show", key},
		"cluster.golden":       {"cluster", "status"},
		"assignments-j.golden": {"assignments", "-o", "json"},
		"cluster-y.golden":     {"cluster", "status", "-o", "yaml"},
	}
	ports := strings.NewReplacer(cluster.Members[0], "http://127.0.0.1:10001", cluster.Members[1],
		"http://127.0.0.1:10002")
	for name, args := range tests {
		got := sh.run(t, args...)
		require.Zero(t, got.code, got.err)
		require.Empty(t, got.err)
		withoutTimes, _, _ := strings.Cut(got.out, "\nEvents")
		golden(t, name, ports.Replace(withoutTimes))
	}
}

func TestJSONAndYAMLAgree(t *testing.T) {
	t.Parallel()
	sh := at(clusterWithKeys(t))
	var fromJSON, fromYAML wire.KeyPage
	require.NoError(t, json.Unmarshal([]byte(sh.run(t, "keys", "list", "-o", "json").out), &fromJSON))
	require.NoError(t, yaml.Unmarshal([]byte(sh.run(t, "keys", "list", "-o", "yaml").out), &fromYAML))
	require.Equal(t, fromJSON, fromYAML)
	require.Len(t, fromJSON.Keys, 4, "all pages")
	require.Empty(t, fromJSON.NextCursor)
}

// YAML 1.1 takes an unquoted 0x… for an integer.
func TestYAMLQuotesHexadecimals(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKeys(t)
	sh := at(cluster)
	unquoted := regexp.MustCompile(`(?m)(^|[\s:-])0x[0-9a-f]`)
	for _, args := range []string{
		"keys list", "assignments", "deposits list", "keys show " + cluster.Key(1).PublicKey().String(),
	} {
		got := sh.run(t, append(strings.Fields(args), "-o", "yaml")...)
		require.Zero(t, got.code, got.err)
		require.Contains(t, got.out, `"0x`, args)
		require.NotRegexp(t, unquoted, got.out, args)
	}
}

// Only the leader knows the lag of the others.
func TestClusterStatusAsksTheLeader(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3)
	cluster.Lead(2)
	got := at(cluster).run(t, "cluster", "status")
	require.Zero(t, got.code, got.err)
	require.NotContains(t, got.out, "unknown  http")

	cluster.Kill(2) // the others still name it as the leader
	got = at(cluster).run(t, "cluster", "status")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "unknown  http", "a follower says what it knows")
}

func TestEmptyLists(t *testing.T) {
	t.Parallel()
	sh := at(clienttest.Start(t, 1))
	got := sh.run(t, "keys", "list", "-o", "json")
	require.JSONEq(t,
		`{"keys":[],"counts":{"generated":0,"depositing":0,"free":0,"held":0,"resting":0,"retired":0}}`, got.out)
	require.Contains(t, sh.run(t, "assignments").out, "0 keys of 0 pods")
	got = sh.run(t, "keys", "show", "0x"+zeros(96))
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "not-found")
}

func zeros(n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = '0'
	}
	return string(b)
}
