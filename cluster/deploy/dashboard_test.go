//go:build integration

package deploy

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

// The tests in cluster/test/oncall run the dashboard's queries in incidents of real clusters.

// oneCluster is how each selector of the dashboard begins.
const oneCluster = `{cluster="$kubernetes",namespace="$namespace",job="$release"`

// dashboard has the fields that the tests need.
type dashboard struct {
	Panels     []panel
	Templating struct{ List []struct{ Name string } }
}

type panel struct {
	ID      int
	Type    string
	Title   string
	GridPos struct{ H, W, X, Y int }
	Targets []struct{ Expr string }
	// Panels are those of a collapsed row.
	Panels []panel
}

func dashboardText(t *testing.T) string {
	t.Helper()
	return readText(t, filepath.Join(chart, "dashboards", "keysteward.json"))
}

func readDashboard(t *testing.T) (d dashboard) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(dashboardText(t)), &d))
	return d
}

func (d dashboard) allPanels() (all []panel) {
	for _, p := range d.Panels {
		all = append(append(all, p), p.Panels...)
	}
	return all
}

func TestDashboardUsesExistingMetrics(t *testing.T) {
	t.Parallel()
	d := readDashboard(t)
	variables := map[string]bool{"__rate_interval": true}
	for _, v := range d.Templating.List {
		variables[v.Name] = true
	}
	var expressions []string
	ids := map[int]bool{}
	for _, p := range d.allPanels() {
		require.False(t, ids[p.ID], "%s: the ID %d is another panel's", p.Title, p.ID)
		ids[p.ID] = true
		require.NotEmpty(t, p.Title)
		require.LessOrEqual(t, p.GridPos.X+p.GridPos.W, 24, p.Title)
		require.Equal(t, p.Type == "row", len(p.Targets) == 0, p.Title)
		for _, target := range p.Targets {
			require.Contains(t, target.Expr, oneCluster)
			require.NotContains(t, strings.ReplaceAll(target.Expr, oneCluster, ""), "{", "it mixes clusters")
			expressions = append(expressions, target.Expr)
		}
	}
	for _, v := range regexp.MustCompile(`\$\{?(\w+)`).FindAllStringSubmatch(dashboardText(t), -1) {
		require.True(t, variables[v[1]], "$%s is no variable", v[1])
	}
	require.Greater(t, len(expressions), 40)
	requireExpressions(t, expressions)
}

func TestDashboardOpensFewPanels(t *testing.T) {
	t.Parallel()
	open := slices.DeleteFunc(readDashboard(t).Panels, func(p panel) bool { return p.Type == "row" })
	require.LessOrEqual(t, len(open), 16, "put further panels into a collapsed row")
}

// dashboardCase has nodes whose series keep their values.
type dashboardCase struct {
	*alertCase

	panels []panel
}

func (c dashboardCase) node(instance string, series ...string) dashboardCase {
	for _, line := range series {
		name, rest, _ := strings.Cut(line, "{")
		labels, value, _ := strings.Cut(rest, "} ")
		c.Series = append(c.Series, alertCaseSeries{
			fmt.Sprintf(`keysteward_%s{job="a",instance=%q,%s}`, name, instance, labels), value + "x2",
		})
	}
	return c
}

func (c dashboardCase) shows(title string, samples ...alertCaseSample) dashboardCase {
	p := c.panels[slices.IndexFunc(c.panels, func(p panel) bool { return p.Title == title })]
	expression := strings.NewReplacer("$kubernetes", "", "$namespace", "", "$release", "a").Replace(p.Targets[0].Expr)
	c.Checks = append(c.Checks, alertCaseCheck{Expr: expression, At: "1m", Samples: samples})
	return c
}

func TestDashboardShowsWhatIsWrong(t *testing.T) {
	t.Parallel()
	const (
		items  = "What needs attention"
		worst  = "Worst item"
		paused = `code="signing-paused",severity="warning"`
		away   = `code="member-unreachable",severity="warning"`
	)
	panels := readDashboard(t).Panels
	named := func(name string) dashboardCase { return dashboardCase{&alertCase{Name: name, Interval: "1m"}, panels} }
	requireAlertCasesWith(t, []byte("groups: []"), []*alertCase{
		named("a paused pool").
			node("1", "leader{} 1", "attention{"+paused+"} 1", "attention_subject{"+paused+`,pool="alder"} 1`).
			shows(items, alertCaseSample{"{" + paused + `,pool="alder"}`, 1}).
			shows(worst, alertCaseSample{"{}", 1}).alertCase,
		named("a node that is cut off blames nobody").
			node("1", "leader{} 1", "attention{"+away+"} 1", "attention_subject{"+away+`,member="n2"} 1`).
			node("2", "leader{} 0", "attention{"+away+"} 1", "attention_subject{"+away+`,member="n1"} 1`,
				`attention{code="no-leader",severity="critical"} 1`).
			shows(items, alertCaseSample{"{" + away + `,member="n2"}`, 1}).
			shows(worst, alertCaseSample{"{}", 1}).alertCase,
		named("the leader is no target").
			node("1", "leader{} 0", "failure_tolerance{} 1", "attention{"+away+"} 0").
			shows("Failure tolerance").
			shows(worst).alertCase,
	})
}

// The dashboard is off by default. Its ConfigMap has Grafana's sidecar label and the unchanged
// file.
func TestDashboardConfigMap(t *testing.T) {
	t.Parallel()
	for name, values := range valueSets() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			objects, _ := rendered(t, values...)
			var shipped *corev1.ConfigMap
			for _, c := range of[corev1.ConfigMap](t, objects, "ConfigMap") {
				if c.Name == "keysteward-dashboard" {
					shipped = c
				}
			}
			require.Equal(t, name == "everything", shipped != nil)
			if shipped == nil {
				return
			}
			require.Equal(t, "1", shipped.Labels["grafana_dashboard"])
			require.Equal(t, "Keysteward", shipped.Annotations["grafana_folder"])
			require.JSONEq(t, dashboardText(t), shipped.Data["keysteward.json"])
		})
	}
}

func TestDashboardUsesTheChartsClusterLabel(t *testing.T) {
	t.Parallel()
	text, err := template(t, "--show-only", "templates/dashboard.yaml",
		"--set", "metrics.dashboard.enabled=true,metrics.alerts.clusterLabel=site")
	require.NoError(t, err, text)
	require.Contains(t, text, `{site=\"$kubernetes\"`)
	require.Contains(t, text, "label_values(keysteward_build_info, site)")
	require.NotContains(t, text, "cluster=")
}
