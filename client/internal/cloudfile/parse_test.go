package cloudfile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/internal/document"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

const head = "apiVersion: keysteward.io/v1\n" +
	"kind: LogicalCloud\nmetadata: {project: p, name: c}\nspec:\n  namespace: n\n  user: zoë\n"

const sample = "---\n" + head + `  labels: {country: no, version: 1.10, agent: 007}
  clusters: acme/eu
  permissions:
    - &read {name: a, apiGroups: core, resources: pods, verbs: [get]}
    - {<<: *read, name: b}
---
`

func parse(raw []byte) (clouds []*Cloud, err error) {
	err = document.Read(raw, func(doc document.Document) error {
		cloud, err := Decode(doc)
		clouds = append(clouds, cloud)
		return err
	})
	return clouds, err
}

func TestValuesStayAsWritten(t *testing.T) {
	t.Parallel()
	for form, text := range texttest.Forms(t, sample) {
		clouds, err := parse([]byte(text))
		require.NoError(t, err, form)
		require.Len(t, clouds, 1)
		s := clouds[0].Spec
		require.Equal(t, []string{"zoë"}, Users(s.LogicalCloudSpec))
		require.Equal(t, map[string]string{"country": "no", "version": "1.10", "agent": "007"}, s.Labels)
		require.Equal(t, "eu", s.Clusters[0].Name)
		require.Equal(t, []string{`apiGroups: [""]`, `namespace: "n"`, `resources: ["pods"]`, `verbs: ["get"]`},
			document.Differences(nil, s.Permissions[1].object("n")))
	}
}

func TestMistakesAreNamed(t *testing.T) {
	t.Parallel()
	const rule = head + "  permissions:\n    - {name: a, resources: [pods], verbs: [get], "
	for text, want := range map[string]string{
		"```yaml\n" + head:                               "line 1 is a Markdown code fence",
		"a:\u00a0b\n" + head:                             "line 1 has a no-break",
		"# nothing":                                      "no logical cloud",
		"apiVersion: v1\nkind: Pod":                      "kind: LogicalCloud",
		head + head:                                      `separate clouds and pools with a line "---"`,
		head + "  user: bob":                             "duplicate key",
		head + "  users: bob, eve":                       "line 7: users: expected a list",
		head + "  labels: [a=b]":                         "line 7: labels: expected fields",
		head + "  clusters: [eu]":                        "expected PROVIDER/CLUSTER",
		head + "  clusters: [a/eu, b/eu]":                `duplicate cluster "eu"`,
		head + "  expiration: 1y":                        "such as 8760h or 90d",
		head + "  expiration: 213600d":                   "such as 8760h or 90d",
		head + "  expirationSeconds: 1h":                 "expected a whole number",
		head + "  podSecurity: strict":                   "choose one of restricted",
		head + "  quotas: [{hard: {pods: 1}}]":           "quota number 1 has no name",
		head + "  clusterRoles: [{name: edit, users: }]": "would apply the entry to everybody",
		rule + "users: []}":                              "would apply the entry to everybody",
		rule + "resourceNames: []}":                      "would permit all names",
		rule + "resourceName: x}":                        `line 8: unknown field "resourceName"`,
		rule + "namespace: x, clusterWide: yes}":         "give either namespace or clusterWide",
	} {
		_, err := parse([]byte(text))
		require.ErrorContains(t, err, want, text)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(sample)
	f.Add(head + "  keyValues: &a [{name: k, kv: *a}]")
	f.Fuzz(func(t *testing.T, text string) {
		clouds, err := parse([]byte(text))
		require.True(t, err != nil || len(clouds) > 0)
	})
}

func TestNumbersAndBooleansMayBeQuoted(t *testing.T) {
	t.Parallel()
	clouds, err := parse([]byte(head + "  expirationSeconds: \"86400\"\n  keepNamespace: 'True'\n"))
	require.NoError(t, err)
	require.EqualValues(t, 86400, clouds[0].Spec.ExpirationSeconds)
	require.True(t, keepsNamespace(clouds[0].Spec.LogicalCloudSpec))
	for _, line := range []string{
		`expirationSeconds: "null"`, `expirationSeconds: "1.5"`, `expirationSeconds: " "`, `keepNamespace: "1"`,
	} {
		_, err := parse([]byte(head + "  " + line))
		require.ErrorContains(t, err, "expected", line)
	}
}

func TestMemoryInThousandthsIsAcceptedWithAWarning(t *testing.T) {
	t.Parallel()
	clouds, err := parse([]byte(head + `  defaultRequests: {memory: 256m}
  defaultLimits: {cpu: 500m, memory: 512m}
  quotas: {name: small, hard: {pods: 20, limits.memory: 8}}
`))
	require.NoError(t, err)
	require.Len(t, clouds[0].warnings, 3)
	require.Contains(t, clouds[0].warnings[1], "defaultLimits: memory: 512m means 0.512 bytes")
}
