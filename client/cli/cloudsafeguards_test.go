package cli

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestOnlyNoneRemovesPodSecurity(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	const (
		show  = "clouds get lab api -o yaml"
		level = "podSecurity: baseline"
	)
	sh.do(t, applyWith(t))
	for _, other := range []string{"", "labels: {}"} {
		require.Contains(t, sh.do(t, applyWith(t, level, other)), "lab/api: unchanged")
	}
	require.Regexp(
		t,
		`(?s)enforce: baseline.*warn: baseline.*team: a`,
		sh.do(t, applyWith(t, level, "labels: {team: a}"), show),
	)
	require.NotContains(t, sh.do(t, applyWith(t, level, "podSecurity: none"), show), "pod-security")
	require.Contains(t, sh.do(t, applyWith(t, level, "podSecurity: none")), "lab/api: unchanged")
	require.NotContains(t, sh.do(t, applyWith(t), "clouds change lab api --pod-security none", show), "pod-security")
}

func TestLimitedCallerLearnsOfTheDefaultLevel(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	token := t.TempDir() + "/token"
	sh.do(t, "tokens create lead --role operator --project shop --out "+token)
	lead := " --token-file " + token
	const note = "namespace api starts at the Pod Security level restricted"
	apply := "apply -f " + writeFile(t, `{apiVersion: keysteward.io/v1, kind: LogicalCloud,
  metadata: {project: shop, name: api},
  spec: {namespace: api, users: [ci], clusters: [acme/eu], clusterRoles: [edit]}}`)
	require.Contains(t, sh.do(t, apply+lead), note)
	require.Contains(t, sh.do(t, apply+lead), "shop/api: unchanged")
	const create = "clouds create shop second --namespace api --user ci"
	require.Contains(t, sh.do(t, create+lead), note)
	require.Contains(t, sh.do(t, create+lead), "already exists, unchanged")
}

func TestTerminateAsksBeforeItDeletesVolumes(t *testing.T) {
	t.Parallel()
	cluster, sh := described(t)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, "/termination") {
			return false
		}
		w.Header().Set("Content-Type", "application/json")
		return json.NewEncoder(w).Encode(wire.TerminationPreview{
			Namespace: "api",
			Clusters:  []wire.ClusterTermination{{DeletesNamespace: true, VolumeClaims: []string{"data"}}},
		}) == nil
	}
	const terminate = "clouds terminate lab api --delete-namespace --wait"
	person := sh
	person.terminal = true
	sh.do(t, applyWith(t))
	person.stdin = bytes.NewBufferString("no\n")
	person.rejects(t, terminate+" --quiet", ExitFailure, "these volume claims: data\nThis cannot be undone.")
	require.Contains(t, sh.do(t, "clouds get lab api"), "Instantiated")

	person.stdin = bytes.NewBufferString("delete\n")
	require.Contains(t, person.prints(t, terminate), "is Terminated")
	sh.do(t, applyWith(t))
	require.Contains(t, person.prints(t, terminate+" --yes"), "is Terminated")
	require.Contains(t, sh.do(t, applyWith(t), terminate), "is Terminated", "a script is not asked")
}
