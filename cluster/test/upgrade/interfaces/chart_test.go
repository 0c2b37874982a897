package interfaces_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/test/upgrade/interfaces"
)

var deploy = filepath.Join("..", "..", "..", "deploy")

// schema has the keywords of JSON Schema that the chart's schema uses.
type schema struct {
	Type                 any
	Enum                 []any
	Required             []string
	Properties           map[string]schema
	Items                *schema
	AdditionalProperties any
}

func TestReleasedChartValuesStay(t *testing.T) {
	t.Parallel()
	for list, chart := range map[string]string{
		"chart.txt":            "chart",
		"validators-chart.txt": filepath.Join("validators", "chart"),
	} {
		raw, err := os.ReadFile(filepath.Join(deploy, chart, "values.schema.json"))
		require.NoError(t, err)
		var values schema
		require.NoError(t, json.Unmarshal(raw, &values))
		interfaces.Check(t, list, values.lines(""))
	}
}

// Users route and silence alerts by their names.
func TestReleasedAlertsStay(t *testing.T) {
	t.Parallel()
	rules, err := os.ReadFile(filepath.Join(deploy, "chart", "templates", "monitoring.yaml"))
	require.NoError(t, err)
	var names []string
	for _, match := range regexp.MustCompile(`(?m)^ +- alert: (\w+)$`).FindAllStringSubmatch(string(rules), -1) {
		names = append(names, match[1])
	}
	interfaces.Check(t, "alerts.txt", names)
}

// lines describe the values below a path: type, allowed values, and whether they are optional.
func (s schema) lines(place string) (lines []string) {
	for name, p := range s.Properties {
		path := place + name
		if !slices.Contains(s.Required, name) {
			lines = append(lines, path+" may be left out")
		}
		lines = append(lines, p.kinds(path)...)
		lines = append(lines, p.lines(path+".")...)
		if p.Items != nil {
			lines = append(lines, p.Items.kinds(path+"[]")...)
			lines = append(lines, p.Items.lines(path+"[].")...)
		}
	}
	return lines
}

func (s schema) kinds(path string) (lines []string) {
	types, several := s.Type.([]any)
	if !several && s.Type != nil {
		types = []any{s.Type}
	}
	for _, name := range types {
		lines = append(lines, fmt.Sprintf("%s: %v", path, name))
	}
	for _, choice := range s.Enum {
		lines = append(lines, fmt.Sprintf("%s = %v", path, choice))
	}
	if s.Type == "object" && s.AdditionalProperties != false {
		lines = append(lines, path+" takes any name")
	}
	return lines
}
