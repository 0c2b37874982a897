//go:build integration

package deploy

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

var (
	documented = regexp.MustCompile("(?m)^\\| `(keysteward_[a-z0-9_]+)` \\| (\\w+) \\| ([^|]*)\\|")
	ofProxy    = regexp.MustCompile("(?m)^- `(keysteward_proxy_[a-z_]+)`(?:[^`\n]* by `(\\w+)`)?")
	selection  = regexp.MustCompile(`^([A-Za-z_:0-9]+){([^}]*)}$`)
	// others are metrics of other programs, and the labels of every target.
	others    = regexp.MustCompile(`^((go|process|kubelet_volume_stats)_|(up|ALERTS)$)`)
	allLabels = "cluster,namespace,job,pod,service,keysteward,"
)

// metrics returns the labels of all metrics in docs/reference/metrics.md by series name. A test of
// package server compares this page with the exported metrics.
func metrics(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", "reference/metrics.md"))
	require.NoError(t, err)
	list := make(map[string]string)
	for _, m := range documented.FindAllStringSubmatch(string(text), -1) {
		labels := strings.NewReplacer("`", "", " ", "").Replace(m[3])
		if m[2] != "histogram" {
			list[m[1]] = labels
			continue
		}
		for _, suffix := range []string{"_bucket", "_sum", "_count"} {
			list[m[1]+suffix] = labels + ",le"
		}
	}
	for _, m := range ofProxy.FindAllStringSubmatch(string(text), -1) {
		list[m[1]] = m[2]
	}
	require.Greater(t, len(list), 50)
	return list
}

// requireExpressions requires that Prometheus can parse all expressions, and that their metrics and
// labels exist.
func requireExpressions(t *testing.T, expressions []string) {
	t.Helper()
	const interval = "$__rate_interval" // variable of Grafana
	lines := strings.ReplaceAll(strings.Join(expressions, "\n"), interval, "5m")
	out, err := run(t, []byte(lines+"\n"), programs.Path(t, "promql"))
	require.NoError(t, err, out)
	have := metrics(t)
	answers := strings.Split(strings.TrimRight(out, "\n"), "\n")
	require.Len(t, answers, len(expressions))
	for i, answer := range answers {
		require.NotEmpty(t, answer, expressions[i])
		for _, what := range strings.Fields(answer) {
			s := selection.FindStringSubmatch(what)
			require.NotNil(t, s, what)
			if others.MatchString(s[1]) {
				continue
			}
			require.Contains(t, have, s[1], "nobody shows it: %s", expressions[i])
			for _, label := range strings.FieldsFunc(s[2], func(r rune) bool { return r == ',' }) {
				require.Contains(t, ","+allLabels+have[s[1]]+",", ","+label+",", expressions[i])
			}
		}
	}
}
