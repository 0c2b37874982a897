//go:build integration

package oncall

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// panel has what decides the content of a panel in Grafana, and the color of a tile.
type panel struct {
	Type, Title string
	Targets     []target
	FieldConfig struct{ Defaults style }
	// Panels are those of a collapsed row.
	Panels []panel
}

type target struct {
	Expr, LegendFormat string
	Instant            bool
}

type style struct {
	NoValue  string
	Mappings []struct {
		Options map[string]struct{ Text string }
	}
	Thresholds struct {
		// The first step has no value. Grafana also uses its color for a tile without data.
		Steps []struct {
			Color string
			Value float64
		}
	}
}

// dashboard is the shipped dashboard, opened for one cluster.
type dashboard struct {
	panels     []panel
	prometheus *prometheus
	variables  *strings.Replacer
}

func openDashboard(t *testing.T, p *prometheus, job string) dashboard {
	t.Helper()
	var file struct {
		Panels     []panel
		Templating struct{ List []variable }
	}
	require.NoError(t, json.Unmarshal([]byte(read(t, deploy+"chart/dashboards/keysteward.json")), &file))
	d := dashboard{prometheus: p}
	for _, top := range file.Panels {
		d.panels = append(append(d.panels, top), top.Panels...)
	}
	values := []string{"$__rate_interval", "2m"}
	p.await(t, fmt.Sprintf("keysteward_build_info{job=%q}", job))
	for _, v := range file.Templating.List {
		if v.Type == "query" {
			v.Query = strings.NewReplacer(values...).Replace(v.Query)
			values = append(values, "$"+v.Name, v.choose(t, p, job))
		}
	}
	d.variables = strings.NewReplacer(values...)
	return d
}

type variable struct{ Name, Type, Query string }

// choose returns the value that the variable's menu has for a job. An empty menu gives "".
func (v variable) choose(t *testing.T, p *prometheus, job string) string {
	t.Helper()
	parts := regexp.MustCompile(`^label_values\((.*), (\w+)\)$`).FindStringSubmatch(v.Query)
	require.NotNil(t, parts, v.Query)
	series := p.query(t.Context(), t, parts[1])
	i := slices.IndexFunc(series, func(s sample) bool { return s.Metric["job"] == job })
	require.NotEqual(t, -1, i, "the menu of $%s does not offer %s", v.Name, job)
	return series[i].Metric[parts[2]]
}

func (d dashboard) run(ctx context.Context, t require.TestingT, q target) []sample {
	expression := faster(d.variables.Replace(q.Expr))
	require.NotContains(t, expression, "$", "an unknown variable")
	if q.Instant {
		return d.prometheus.query(ctx, t, expression)
	}
	return d.prometheus.queryRange(ctx, t, expression)
}

// emptyGraphs runs the queries of all graphs, and returns the titles of those that show nothing.
func (d dashboard) emptyGraphs(t *testing.T) (titles []string) {
	t.Helper()
	for _, p := range d.panels {
		if p.Type != "timeseries" {
			continue
		}
		series := 0
		for _, q := range p.Targets {
			series += len(d.run(t.Context(), t, q))
		}
		if series == 0 {
			titles = append(titles, p.Title)
		}
	}
	return titles
}

// now returns the present values of a panel's first query.
func (d dashboard) now(ctx context.Context, t require.TestingT, title string) []sample {
	i := slices.IndexFunc(d.panels, func(p panel) bool { return p.Title == title })
	require.NotEqual(t, -1, i, title)
	return d.run(ctx, t, target{Expr: d.panels[i].Targets[0].Expr, Instant: true})
}

// figure returns the present value of a panel that has one series.
func (d dashboard) figure(ctx context.Context, t require.TestingT, title string) float64 {
	samples := d.now(ctx, t, title)
	require.Len(t, samples, 1, title)
	return samples[0].number(t)
}

// screen returns a line for each colored tile, and for each row of a table.
func (d dashboard) screen(ctx context.Context, t require.TestingT) (lines []string) {
	for _, p := range d.panels {
		if p.Type != "stat" && p.Type != "table" {
			continue
		}
		require.Len(t, p.Targets, 1, p.Title)
		require.True(t, p.Targets[0].Instant, "%s would show the last value of a dead node", p.Title)
		samples := d.run(ctx, t, p.Targets[0])
		look := p.FieldConfig.Defaults
		if p.Type == "stat" && len(look.Thresholds.Steps) == 1 {
			require.NotEqual(t, "green", look.Thresholds.Steps[0].Color, p.Title)
			continue
		}
		if len(samples) == 0 {
			lines = append(lines, fmt.Sprintf("%s: %s (%s)", p.Title, look.NoValue, look.Thresholds.Steps[0].Color))
		}
		for _, s := range samples {
			if p.Type == "table" {
				lines = append(lines, p.Title+": "+s.Metric.String())
				continue
			}
			lines = append(lines, p.Title+": "+p.Targets[0].legend(s.Metric)+look.show(s.number(t)))
		}
	}
	return lines
}

func (q target) legend(l labels) string {
	if name := regexp.MustCompile(`{{(\w+)}}`).FindStringSubmatch(q.LegendFormat); name != nil {
		return l[name[1]] + " "
	}
	return ""
}

// show returns the text and the color of a value.
func (s style) show(value float64) string {
	text := strconv.FormatFloat(value, 'g', 2, 64)
	for _, mapping := range s.Mappings {
		if mapped, found := mapping.Options[text]; found {
			text = mapped.Text
		}
	}
	color := s.Thresholds.Steps[0].Color
	for _, step := range s.Thresholds.Steps[1:] {
		if value >= step.Value {
			color = step.Color
		}
	}
	return text + " (" + color + ")"
}
