package cloudfile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/internal/document/documenttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestEmptyCloudFieldsThatGrantOrDeleteAreRefused(t *testing.T) {
	t.Parallel()
	for _, form := range []string{
		"keepNamespace: %s",
		"clusters: %s", "quotas: %s", "defaultLimits: %s", "podSecurity: %s", "expiration: %s", "identities: %s",
		"identities: {zoë: {email: z@example.org, suspended: %s}}",
		"permissions: [{name: a, resources: pods, verbs: get, namespace: %s}]",
		"quotas: [{name: a, hard: %s}]",
		"clusters: [{name: a, provider: b, cluster: %s}]", "clusters: [{provider: b, cluster: c, name: %s}]",
	} {
		for _, empty := range []string{"", "null", "~", `""`, "[]", "{}"} {
			line := fmt.Sprintf(form, empty)
			_, err := parse([]byte(head + "  " + line))
			require.ErrorContains(t, err, "line 7: ", line)
			require.ErrorContains(t, err, " is empty, so ", line)
		}
	}
}

func TestEmptyValueHasARuleForEveryCloudField(t *testing.T) {
	t.Parallel()
	documenttest.RequireDecisions[spec](t, syntax, map[string]string{
		"spec": "annotations clusterRoles defaultRequests " +
			"groups keyAlgorithm keyValues labels level namespace permissions user users",
		"user":         "type userName",
		"identities":   "email group subject",
		"clusterRoles": "groups name users",
		"clusters":     "description loadBalancerIP provider userData1 userData2",
		"permissions": "apiGroups clusterWide " +
			"description groups name resourceNames resources userData1 userData2 users verbs",
		"quotas":    "description name userData1 userData2",
		"keyValues": "description kv name userData1 userData2",
	})
}

func TestOtherEmptyFieldsOfACloudCountAsAbsent(t *testing.T) {
	t.Parallel()
	const fields = "  groups:\n  clusterRoles: []\n" +
		"  keyValues: []\n  permissions: [{name: a, apiGroups: [], resources: pods, verbs: get}]"
	clouds, err := parse([]byte(head + fields))
	require.NoError(t, err)
	require.Len(t, clouds[0].warnings, 1)
	require.Contains(t, clouds[0].warnings[0], "line 7: groups has no value")
}

const jsonSample = `{
	"apiVersion": "keysteward.io\/v1", "kind": "LogicalCloud", ` +
	`"metadata": {"project": "p", "name": "c", "description": "\ud83d\ude80"},
	"spec": {"namespace": "n", "users": ["null"], "expirationSeconds": 3600, "keepNamespace": true, ` +
	`"clusters": ["acme\/eu"],
		"keyValues": [{"name": "k", "kv": [{"<<": "1", "a": [1.5, null, "2026-01-02"]}]}]}
}
`

func TestJSONIsReadAsJSON(t *testing.T) {
	t.Parallel()
	forms := texttest.Forms(t, jsonSample)
	forms["list"] = "[" + jsonSample + "]"
	forms["with a separator"] = "---\n" + jsonSample
	for form, text := range forms {
		clouds, err := parse([]byte(text))
		require.NoError(t, err, form)
		c := clouds[0]
		require.Equal(t, "🚀", c.Metadata.Description)
		require.Equal(t, "null", c.Spec.User.UserName)
		require.Equal(t, "acme", c.Spec.Clusters[0].Provider)
		require.EqualValues(t, 3600, c.Spec.ExpirationSeconds)
		require.True(t, *c.Spec.KeepNamespace)
		require.JSONEq(t, `{"<<": "1", "a": [1.5, null, "2026-01-02"]}`, string(c.Spec.KeyValues[0].KV[0]))
	}
	for change, want := range map[[2]string]string{
		{"true", "null"}:         "line 3: keepNamespace is empty",
		{`"users"`, `"user"`}:    "line 3: user: expected fields",
		{`"users"`, `"kind"`}:    `line 3: unknown field "kind"`,
		{`"kv"`, `"name"`}:       "line 4: duplicate key",
		{`3600,`, `3600 "a": 1`}: "invalid JSON: unexpected character at line 3",
	} {
		_, err := parse([]byte(strings.Replace(jsonSample, change[0], change[1], 1)))
		require.ErrorContains(t, err, want)
	}
}

func TestCountsAreCheckedWithoutAServer(t *testing.T) {
	t.Parallel()
	withUsers := func(n int) error {
		var users, identities strings.Builder
		for i := range n - 1 {
			fmt.Fprintf(&users, "u%d, ", i)
			fmt.Fprintf(&identities, "    u%d: u%d@example.org\n", i, i)
		}
		_, err := parse([]byte(head + "  users: [" + users.String() + "]\n  identities:\n" + identities.String()))
		return err
	}
	require.NoError(t, withUsers(65))
	require.ErrorContains(t, withUsers(66), "spec.users has 66 entries: expected at most 65")
	require.ErrorContains(t, withUsers(20_000), "spec.users has 20000 entries")
}

func TestRecursiveYAMLIsRefused(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"labels: &a {<<: *a}", "keyValues: [{name: k, kv: [&a {b: *a}]}]"} {
		_, err := parse([]byte(head + "  " + line))
		require.ErrorContains(t, err, "nested", line)
	}
}
