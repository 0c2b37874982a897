//go:build integration

package oncall

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/node/test/porttest"
)

const (
	// speed divides every duration of the rules, of both configurations and of the dashboard. The
	// nodes' own waiting times stay, so to Prometheus the nodes are this many times slower.
	speed = 10

	// These report a busy machine. They are true, but no part of an incident.
	itemsOfSlowMachines  = "member-slow-disk|member-starved"
	alertsOfSlowMachines = "Keysteward(ProcessorStarved|CommitsSlow|SignaturesSlow)"

	// namespace is that of all clusters, so that only the job tells them apart.
	namespace = "keysteward"

	deploy = "../../deploy/"
)

var duration = regexp.MustCompile(`\b(\d+)([smhd])\b`)

// faster divides all durations in a text by speed.
func faster(text string) string {
	units := map[string]time.Duration{"s": time.Second, "m": time.Minute, "h": time.Hour, "d": 24 * time.Hour}
	return duration.ReplaceAllStringFunc(text, func(found string) string {
		parts := duration.FindStringSubmatch(found)
		count, _ := strconv.Atoi(parts[1])
		return fmt.Sprint((time.Duration(count) * units[parts[2]] / speed).Milliseconds(), "ms")
	})
}

type object = map[string]any

// prometheus is one Prometheus for all clusters, so that each incident can disturb the others.
type prometheus struct{ url string }

// startPrometheus uses the shipped configuration and rules.
func startPrometheus(t *testing.T, alertmanager string, clusters []*cluster) *prometheus {
	t.Helper()
	dir := t.TempDir()
	writeYAML(t, filepath.Join(dir, "keysteward-rules.yml"), shippedRules(t))
	config := parseYAML(t, faster(read(t, deploy+"prometheus/prometheus.yml")))
	shipped := config["scrape_configs"].([]any)[0].(object)
	var jobs []object
	for _, c := range clusters {
		jobs = append(jobs, scrapeJob(shipped, c))
	}
	config["scrape_configs"] = jobs
	config["alerting"] = object{"alertmanagers": []object{{"static_configs": targets(alertmanager)}}}
	file := filepath.Join(dir, "prometheus.yml")
	writeYAML(t, file, config)

	address := porttest.Reserve(t).String()
	start(t, "prometheus", "--config.file="+file, "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+address)
	return &prometheus{url: "http://" + address}
}

func shippedRules(t *testing.T) object {
	t.Helper()
	rules := parseYAML(t, faster(read(t, deploy+"prometheus/keysteward-rules.yml")))
	ignored := regexp.MustCompile(alertsOfSlowMachines)
	for _, g := range rules["groups"].([]any) {
		group := g.(object)
		group["rules"] = slices.DeleteFunc(group["rules"].([]any), func(rule any) bool {
			return ignored.MatchString(fmt.Sprint(rule.(object)["alert"]))
		})
	}
	return rules
}

// scrapeJob needs no credentials, because nodes give their metrics to callers on loopback.
func scrapeJob(shipped object, c *cluster) object {
	job := maps.Clone(shipped)
	delete(job, "tls_config")
	job["scheme"] = "http"
	job["job_name"] = c.job
	job["static_configs"] = targets(addressOf(c.Nodes[0]), addressOf(c.Nodes[1]), addressOf(c.Nodes[2]))
	job["relabel_configs"] = append(slices.Clone(shipped["relabel_configs"].([]any)),
		object{"target_label": "namespace", "replacement": namespace})
	job["metric_relabel_configs"] = []object{
		{"source_labels": []string{"code"}, "regex": itemsOfSlowMachines, "action": "drop"},
	}
	return job
}

func targets(addresses ...string) []object { return []object{{"targets": addresses}} }

// labels are those of a series or an alert.
type labels map[string]string

// String leaves out the labels that are the same in the whole cluster.
func (l labels) String() string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(l)) {
		if !slices.Contains([]string{"job", "namespace"}, name) {
			pairs = append(pairs, name+"="+l[name])
		}
	}
	return strings.Join(pairs, " ")
}

// sample is a series in the result of a query. Only that of an instant query has a value.
type sample struct {
	Metric labels
	Value  [2]any
}

func (s sample) number(t require.TestingT) float64 {
	value, err := strconv.ParseFloat(fmt.Sprint(s.Value[1]), 64)
	require.NoError(t, err)
	return value
}

func (p *prometheus) query(ctx context.Context, t require.TestingT, expression string) []sample {
	return p.ask(ctx, t, "query", url.Values{"query": {expression}})
}

// queryRange evaluates an expression for the whole test, so it also fails for a passing state.
func (p *prometheus) queryRange(ctx context.Context, t require.TestingT, expression string) []sample {
	return p.ask(ctx, t, "query_range", url.Values{
		"query": {expression},
		"start": {time.Now().Add(-time.Hour / speed).Format(time.RFC3339)},
		"end":   {time.Now().Format(time.RFC3339)},
		"step":  {faster("30s")},
	})
}

func (p *prometheus) ask(ctx context.Context, t require.TestingT, path string, query url.Values) []sample {
	var answer struct{ Data struct{ Result []sample } }
	require.NoError(t, json.Unmarshal([]byte(get(ctx, t, p.url+"/api/v1/"+path+"?"+query.Encode())), &answer))
	return answer.Data.Result
}

// await waits until an expression has a result.
func (p *prometheus) await(t *testing.T, expression string) {
	t.Helper()
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		require.NotEmpty(ct, p.query(t.Context(), ct, expression), expression)
	}, patience, tick)
}

// awaitRules waits until all rules have been evaluated at or after a time. None may have failed.
func (p *prometheus) awaitRules(t *testing.T, at time.Time) {
	t.Helper()
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		require.False(ct, time.Now().Before(at))
		var answer struct {
			Data struct {
				Groups []struct {
					LastEvaluation time.Time
					Rules          []struct{ Name, LastError string }
				}
			}
		}
		require.NoError(ct, json.Unmarshal([]byte(get(t.Context(), ct, p.url+"/api/v1/rules")), &answer))
		require.NotEmpty(ct, answer.Data.Groups)
		for _, group := range answer.Data.Groups {
			require.False(ct, group.LastEvaluation.Before(at))
			for _, rule := range group.Rules {
				require.Empty(ct, rule.LastError, rule.Name)
			}
		}
	}, max(0, time.Until(at))+patience, tick)
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func parseYAML(t *testing.T, text string) (o object) {
	t.Helper()
	require.NoError(t, yaml.Unmarshal([]byte(text), &o))
	return o
}

func writeYAML(t *testing.T, path string, o object) {
	t.Helper()
	text, err := yaml.Marshal(o)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, text, 0o600))
}
