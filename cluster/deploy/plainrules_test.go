//go:build integration

package deploy

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/keysteward/keysteward/node/test/programs"
)

const plainRulesFile = "prometheus/keysteward-rules.yml"

func plainRules(t *testing.T) []byte {
	t.Helper()
	text, err := os.ReadFile(plainRulesFile)
	require.NoError(t, err)
	return text
}

func TestPlainRulesMatchTheChartsAlerts(t *testing.T) {
	t.Parallel()
	out, err := run(t, nil, programs.Path(t, "promtool"), "check", "rules", "--lint-fatal", plainRulesFile)
	require.NoError(t, err, out)
	var plain struct{ Groups []struct{ Rules []alertRule } }
	require.NoError(t, yaml.NewYAMLToJSONDecoder(bytes.NewReader(plainRules(t))).Decode(&plain))
	rules, _ := alertRules(t)
	rules = slices.DeleteFunc(rules, func(r alertRule) bool { return r.Alert == "KeystewardDiskLow" })
	require.Len(t, plain.Groups, 1)
	require.Len(t, plain.Groups[0].Rules, len(rules), "run make generate")
	for i, r := range plain.Groups[0].Rules {
		require.Equal(t, rules[i].Alert, r.Alert)
		require.NotRegexp(
			t,
			`\b(namespace|service|keysteward)\s*[=!]|\bpod\b[^-]|kubelet_`,
			r.Expr,
			"see scripts/source/manifests",
		)
	}
	require.NotRegexp(t, `\$labels\.(namespace|pod)\b`, string(plainRules(t)))
}
