package cli

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const apiCloud = `apiVersion: keysteward.io/v1
kind: LogicalCloud
metadata: {project: lab, name: api, description: "ü: <1>"}
spec:
  namespace: api
  users: [alice]
  groups: [dev, ops]
  clusters: [acme/eu, acme/us]
  clusterRoles: [view, {name: edit, groups: [ops]}]
  podSecurity: baseline
  expiration: 30d
  permissions:
    - {name: pods, resources: [pods], verbs: [get]}
    - {name: nodes, resources: [nodes], verbs: [get], resourceNames: [a], clusterWide: true}
  quotas: [{name: small, hard: {pods: 20}}]
  keyValues: [{name: k, kv: [{big: 9007199254740993, day: 2026-01-02}]}]
`

func applyWith(t *testing.T, replacements ...string) string {
	t.Helper()
	return "apply -f " + writeFile(t, strings.NewReplacer(replacements...).Replace(apiCloud))
}

func TestCloudApplyAndExport(t *testing.T) {
	t.Parallel()
	cluster, sh := described(t)
	onlyReads := func(line string) string {
		before := len(cluster.Requests())
		out := sh.do(t, line)
		for _, r := range cluster.Requests()[before:] {
			require.True(t, r.Method == http.MethodGet || r.Path == "/v2/dry-run", r.Path)
		}
		return out
	}
	require.Contains(t, onlyReads(applyWith(t)+" --dry-run"), "+ permission nodes")
	require.Contains(t, sh.do(t, applyWith(t)), "lab/api is Instantiated")
	for _, text := range []string{
		apiCloud, sh.do(t, "clouds get lab api -o yaml"), sh.do(t, "clouds list lab -o yaml"),
	} {
		require.Equal(t, "lab/api: unchanged\n", onlyReads("apply --prune --all -f "+writeFile(t, text)), text)
	}
	require.Contains(t, sh.do(t, "clouds kv get lab api k"), `{"big":9007199254740993,"day":"2026-01-02"}`)

	changed := applyWith(t, "pods: 20", "pods: 5", "- {name: nodes", "#")
	const plan = "lab/api: update\n  - permission nodes\n  ~ quota small\n      pods: \"20\" -> \"5\"\n"
	require.Contains(t, onlyReads(changed+" --dry-run"), plan)
	require.Contains(t, sh.do(t, changed), plan)
	require.Contains(t, onlyReads(changed), "unchanged")
	sh.do(t, "clouds quotas update lab api small --hard pods=7") // as after an interrupted apply
	require.Contains(t, sh.do(t, applyWith(t, "pods: 20", "pods: 7", "- {name: nodes", "#")), "lab/api: update")
}

func TestDryRunRefusesWhatApplyRefuses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		live    bool
		refusal string
		changes []string
	}{
		{false, "invalid Kubernetes quantity", []string{"pods: 20", "pods: 8GB"}},
		{false, "not among the cloud's groups", []string{"groups: [ops]", "groups: [opps]"}},
		{false, "not among the cloud's users", []string{"verbs: [get]}", "verbs: [get], users: [alise]}"}},
		{false, "instantiate", []string{"clusterRoles:", "#", "- {name: pods", "#"}},
		{true, "invalid label value", []string{"expiration: 30d", "labels: {a: 'no label'}"}},
		{true, "acme/usa", []string{"acme/us", "acme/usa"}},
		{true, "Instantiated", []string{"expiration: 30d", "keyAlgorithm: Ed25519"}},
	} {
		_, sh := described(t)
		if c.live {
			sh.do(t, applyWith(t))
		}
		require.Contains(t, sh.fails(t, applyWith(t, c.changes...)+" --dry-run"), c.refusal)
		require.Contains(t, sh.fails(t, applyWith(t, c.changes...)), c.refusal)
	}
}

func TestDryRunSeesEarlierChanges(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	copied := writeFile(t, strings.ReplaceAll(apiCloud, "lab", "other"))
	require.Regexp(t, "other/api: instantiate: .*namespace api", sh.fails(t, applyWith(t)+" --dry-run -f "+copied))
	sh.do(t, applyWith(t),
		applyWith(t, "[alice]", "[bob]", "verbs: [get]}", "verbs: [get], users: [bob]}")+" --dry-run")
}

func TestApplyRemovesDespiteARejection(t *testing.T) {
	t.Parallel()
	for _, mistake := range [][2]string{{"pods: 20", "pods: 8GB"}, {"expiration: 30d", "labels: {a: 'no label'}"}} {
		_, sh := described(t)
		sh.do(t, applyWith(t))
		require.Contains(t, sh.fails(t, applyWith(t, mistake[0], mistake[1], "ops", "newcomers",
			"- {name: nodes", "#")), "removals were applied")
		require.NotRegexp(t, "nodes|ops|edit|newcomers", sh.do(t, "clouds get lab api -o yaml"))
		require.NotContains(t, sh.do(t, "clouds status lab api"), "clouds update")
	}
}

func TestApplyRemovesTheLastUserDespiteARejection(t *testing.T) {
	t.Parallel()
	for _, changes := range [][]string{
		{"expiration: 30d", "identities: {alice: 'no address'}"},
		{"[alice]", "[bob]", "pods: 20", "pods: 8GB"},
	} {
		_, sh := described(t)
		sh.do(t, applyWith(t))
		require.Regexp(t, "removals were applied.*placeholder keysteward-nobody", sh.fails(t, applyWith(t, changes...)))
		require.NotRegexp(t, "alice|bob", sh.do(t, "clouds get lab api -o yaml"))
	}
}

func TestApplyDeletesNamespacesOnlyWithPrune(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	sh.do(t, applyWith(t), applyWith(t, ": api", ": old"))
	const references = "clouds references list lab api -o name"
	smaller := applyWith(t, ", acme/us", "")
	require.Contains(t, sh.do(t, smaller), "kept: cluster us")
	require.Contains(t, sh.do(t, applyWith(t, "acme/us", "{name: us, provider: acme, cluster: far}")),
		"kept: cluster us")
	require.Contains(t, sh.fails(t, applyWith(t, "acme/us", "acme/usa")+" --prune --all"), "acme/usa is not registered")
	require.Contains(t, sh.fails(t, applyWith(t, "namespace: api", "namespace: b")), "cannot change")
	require.Equal(t, "eu\nus\n", sh.do(t, references))
	require.Equal(t, "eu\n", sh.do(t, smaller+" --prune", references))
	require.Equal(t, "api\nold\n", sh.do(t, smaller+" --prune --all --dry-run", "clouds list lab -o name"))
	require.Equal(t, "api\n", sh.do(t, smaller+" --prune --all", "clouds list lab -o name"))
	sh.do(t, "clouds get shop web")
}

func TestApplyReadsFolders(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	folder := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(folder, "team"), 0o700))
	for name, text := range map[string]string{
		"team/api.YML": apiCloud,
		"README.md":    "# Clouds",
		".ci.yaml":     "jobs: []",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600))
	}
	require.Contains(t, sh.do(t, "apply --dry-run -f "+folder), "lab/api: instantiate")
	sh.stdin = strings.NewReader(apiCloud)
	got := sh.run(t, "apply", "-f", folder, "-f", "-")
	require.Equal(t, ExitUsage, got.code)
	require.Contains(t, got.err, "duplicate logical cloud lab/api")
}

func TestCloudDefaultsByFileAndFlags(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	sh.do(t, applyWith(t, "expiration: 30d", "defaultLimits: {cpu: 1, memory: 1Gi}"))
	sh.do(t, "clouds change lab api --default-requests cpu=100m")
	require.Regexp(t, `(?s)defaultLimits:\s+cpu: "1".*defaultRequests:\s+cpu: 100m`,
		sh.do(t, "clouds get lab api -o yaml"))
	sh.do(t, "clouds change lab api --default-limits=")
	require.NotContains(t, sh.do(t, "clouds get lab api -o yaml"), "defaultLimits")
}

func TestUpdateFlagWarnsIfTheCloudIsNotLive(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	require.Contains(t, sh.run(t, strings.Fields("clouds roles add shop web view --update")...).err,
		"is not applied to any cluster")
}
