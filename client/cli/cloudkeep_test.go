package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestEveryRemovalCanKeepTheNamespace(t *testing.T) {
	t.Parallel()
	const (
		leave = "clouds references delete lab api us"
		kept  = "cloud.keep-namespace"
	)
	for name, lines := range map[string][]string{
		"terminate":      {"clouds terminate lab api"},
		"update":         {leave, "clouds update lab api"},
		"reference":      {leave + " --update"},
		"another change": {leave, "clouds quotas delete lab api small --update"},
		"pending":        {leave, applyWith(t, ", acme/us", "")},
		"prune":          {applyWith(t, ", acme/us", "") + " --prune"},
		"prune all":      {applyWith(t, ": api", ": other") + " --prune --all"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			audit := func(field, flag string) string {
				_, sh := described(t)
				sh.do(t, applyWith(t, "expiration: 30d", field))
				sh.do(t, strings.Split(strings.Join(lines, "\n")+flag, "\n")...)
				return sh.do(t, "audit list -o json")
			}
			require.NotContains(t, audit("", ""), kept)
			require.Contains(t, audit("", " --keep-namespace"), kept)
			require.Contains(t, audit("keepNamespace: true", ""), kept)
		})
	}
}

func TestKeepNamespaceIsNotIgnoredWithoutUpdate(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	require.Equal(t, ExitUsage, sh.run(t, strings.Fields("clouds references delete shop web us --keep-namespace")...).code)
	sh.do(t, "clouds references get shop web us")
}

func TestTerminateNamesWhatItDeletes(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	sh.do(t, applyWith(t))
	require.Regexp(t, `(?s)of alice.*eu: deletes RoleBinding/.*eu: DELETES namespace api`, sh.do(t, "clouds terminate lab api --dry-run"))
	require.NotContains(t, sh.do(t, "clouds terminate lab api --dry-run --keep-namespace"), "DELETES")
	require.Contains(t, sh.do(t, "clouds terminate lab api --dry-run -o json"), `"deletesNamespace": true`)
	for _, line := range []string{
		"clouds delete lab api", "clouds change lab api --key-algorithm Ed25519", applyWith(t, "namespace: api", "namespace: b"),
	} {
		require.Contains(t, sh.fails(t, line), "deletes its namespace with all volumes unless you give --keep-namespace")
	}
	require.Contains(t, sh.run(t, "clouds", "terminate", "lab", "api").err, "us: DELETES namespace api in acme/us")
}

func TestAnnotationsByFileAndFlags(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	const show = "clouds get lab api -o yaml"
	require.Regexp(t, `annotations:\s+cost: "1.10"`, sh.do(t, applyWith(t, "expiration: 30d", "annotations: {cost: 1.10}"), show))
	require.Regexp(t, `annotations:\s+nodes: a=b,c=d\n`, sh.do(t, "clouds change lab api --annotation nodes=a=b,c=d", show))
	require.NotContains(t, sh.do(t, "clouds change lab api --annotation=", show), "annotations")
}

func TestOnlyFalseClearsKeepNamespace(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	const show = "clouds get lab api -o yaml"
	sh.do(t, applyWith(t), "clouds change lab api --keep-namespace")
	require.Equal(t, "lab/api: unchanged\n", sh.do(t, applyWith(t)))
	require.Contains(t, sh.do(t, applyWith(t, ", acme/us", "", "30d", "20d")), "keeps namespace api")
	require.Contains(t, sh.do(t, "clouds change lab api --expiration 10d", show), "keepNamespace: true")

	cleared := applyWith(t, ", acme/us", "", "expiration: 30d", "keepNamespace: false")
	require.Contains(t, sh.do(t, cleared), "needs --prune, which deletes namespace api")
	require.NotContains(t, sh.do(t, show), "keepNamespace")
	require.NotContains(t, sh.do(t, cleared), "~ cloud")

	sh.do(t, "clouds change lab api --keep-namespace", "clouds change lab api --keep-namespace=false")
	require.NotContains(t, sh.do(t, show), "keepNamespace")
	require.Contains(t, sh.run(t, strings.Fields(applyWith(t, "expiration: 30d", "keepNamespace: maybe"))...).err, "true or false")
}

func TestApplyKeepsTheNamespaceOfAnUnfinishedRemoval(t *testing.T) {
	t.Parallel()
	smaller := applyWith(t, ", acme/us", "") + " --prune --wait=false"
	for name, lines := range map[string][2]string{
		"pruned":             {smaller, smaller + " --keep-namespace"},
		"terminated":         {"clouds terminate lab api", applyWith(t) + " --wait=false --keep-namespace"},
		"terminated, a file": {"clouds terminate lab api", applyWith(t, "expiration: 30d", "keepNamespace: true") + " --wait=false"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster, sh := described(t)
			sh.do(t, applyWith(t))
			cluster.Await(3, wire.WaitReason{Code: "cluster-unreachable", Message: "timed out"})
			sh.do(t, lines[0])
			require.Contains(t, sh.do(t, lines[1]), "keeps namespace api in acme/us")
			require.Contains(t, sh.do(t, "audit list -o json"), "cloud.keep-namespace")
		})
	}
}
