//go:build integration

package deploy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/test/programs"
)

type alertRule struct {
	Alert, Expr         string
	Labels, Annotations map[string]string
}

// alertRules returns the rules of the chart, and the file that Prometheus would get.
func alertRules(t *testing.T, args ...string) (rules []alertRule, file []byte) {
	t.Helper()
	objects, _ := rendered(t, append([]string{"-f", everything}, args...)...)
	for _, o := range objects {
		if o.GetKind() != "PrometheusRule" {
			continue
		}
		var err error
		file, err = json.Marshal(o.Object["spec"])
		require.NoError(t, err)
	}
	var spec struct{ Groups []struct{ Rules []alertRule } }
	require.NoError(t, json.Unmarshal(file, &spec))
	require.Len(t, spec.Groups, 1)
	require.GreaterOrEqual(t, len(spec.Groups[0].Rules), 20)
	return spec.Groups[0].Rules, file
}

func document(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", name))
	require.NoError(t, err)
	return string(text)
}

// An alert with a metric that does not exist would never fire.
func TestAlertsUseExistingMetrics(t *testing.T) {
	t.Parallel()
	rules, _ := alertRules(t)
	var expressions []string
	for _, r := range rules {
		expressions = append(expressions, r.Expr)
	}
	requireExpressions(t, expressions)
}

func TestEveryAlertLinksToItsPartOfTheRunbook(t *testing.T) {
	t.Parallel()
	runbook := document(t, "runbook.md")
	rules, _ := alertRules(t, "--set", "metrics.alerts.runbookUrl=https://wiki.test/runbook")
	for _, r := range rules {
		section, linked := strings.CutPrefix(r.Annotations["runbook_url"], "https://wiki.test/runbook#")
		require.True(t, linked, r.Alert)
		require.Regexp(t, "(?mi)^##+ "+strings.ReplaceAll(section, "-", " ")+"$", runbook, r.Alert)
		require.Contains(t, runbook, "`"+r.Alert+"`")
	}
}

func TestSingleAlertsCanBeTurnedOff(t *testing.T) {
	t.Parallel()
	all, _ := alertRules(t)
	rest, _ := alertRules(t, "--set", "metrics.alerts.disabled={KeystewardSigningPaused}")
	require.Equal(t, slices.DeleteFunc(all, func(r alertRule) bool {
		return r.Alert == "KeystewardSigningPaused"
	}), rest)
	out, err := template(t, "-f", everything, "--set", "metrics.alerts.disabled={Paused}")
	require.Error(t, err)
	require.Contains(t, out, "there is no alert Paused")
}

// alertCase is a test case of promtool.
type alertCase struct {
	Name     string            `json:"name"`
	Interval string            `json:"interval"`
	Series   []alertCaseSeries `json:"input_series"`
	Checks   []alertCaseCheck  `json:"promql_expr_test"`

	// part is the namespace of the series and checks that are added next. It is empty in a case
	// with one cluster.
	part string
}

type alertCaseSeries struct {
	Series string `json:"series"`
	Values string `json:"values"`
}

type alertCaseCheck struct {
	Expr    string            `json:"expr"`
	At      string            `json:"eval_time"`
	Samples []alertCaseSample `json:"exp_samples"`
}

type alertCaseSample struct {
	Labels string `json:"labels"`
	Value  int    `json:"value"`
}

// throughout has the value 1 for two hours.
const throughout = "1x240"

// newAlertCase has one node that is scraped every 30 seconds.
func newAlertCase(name string) *alertCase {
	return (&alertCase{Name: name, Interval: "30s"}).with("keysteward_leader", "a", "", throughout)
}

func (s *alertCase) with(metric, pod, labels, values string) *alertCase {
	series := fmt.Sprintf("%s{namespace=%q,pod=%q,%s}", metric, cmp.Or(s.part, namespace), pod, labels)
	s.Series = append(s.Series, alertCaseSeries{series, values})
	return s
}

var zeros = regexp.MustCompile(`\b0x`)

// withSeriesOfItem adds an item that is about no member, pool or pod. A node exports its subject
// only while the count is above zero.
func (s *alertCase) withSeriesOfItem(pod, labels, values string) *alertCase {
	return s.with("keysteward_attention", pod, labels, values).
		with("keysteward_attention_subject", pod, labels, zeros.ReplaceAllString(values, "stale _x"))
}

func (s *alertCase) withItem(pod, code, severity, values string) *alertCase {
	return s.withSeriesOfItem(pod, fmt.Sprintf("code=%q,severity=%q", code, severity), values)
}

// withCount adds an item without its subject, which the caller adds.
func (s *alertCase) withCount(pod, code, severity, values string) *alertCase {
	return s.with("keysteward_attention", pod, fmt.Sprintf("code=%q,severity=%q", code, severity), values)
}

// withSignatures adds signatures of one message type between any two scrapes. The slow ones take
// more than a second.
func (s *alertCase) withSignatures(messageType string, fast, slow int) *alertCase {
	for bound, count := range map[string]int{"1": fast, "2.5": fast + slow, "+Inf": fast + slow} {
		labels := fmt.Sprintf("type=%q,le=%q", messageType, bound)
		s.with("keysteward_signature_duration_seconds_bucket", "a", labels, fmt.Sprintf("0+%dx240", count))
	}
	return s
}

// fires requires exactly one alert at this time, with this value of a label. With an empty value it
// requires that none fires.
func (s *alertCase) fires(at, label, value string) *alertCase {
	// An alert that has lost its namespace counts for every part.
	firing := fmt.Sprintf(`ALERTS{alertstate="firing",namespace=~"%s|"}`, cmp.Or(s.part, ".+"))
	check := alertCaseCheck{Expr: fmt.Sprintf("count by (%s) (%s)", label, firing), At: at}
	if value != "" {
		check.Samples = []alertCaseSample{{fmt.Sprintf("{%s=%q}", label, value), 1}}
	}
	s.Checks = append(s.Checks, check)
	return s
}

// causeOf has the series that a node exports together with an item, for the codes whose alert does
// not read the attention list.
var causeOf = map[string]struct{ metric, labels string }{
	"restore-unconfirmed":   {"keysteward_restore_open", ""},
	"member-sealed":         {"keysteward_sealed", ""},
	"member-kek":            {"keysteward_key_encryption_keys_failing", ""},
	"member-disk":           {"keysteward_disk_low", ""},
	"member-starved":        {"keysteward_processor_wait_seconds_total", ""},
	"member-check":          {"keysteward_ready", `check="leader"`},
	"token-expiring":        {"keysteward_token_expiry_timestamp_seconds", ""},
	"funds-low":             {"keysteward_deposits_waiting", `reason="insufficient-funds"`},
	"deposits-waiting":      {"keysteward_deposits_waiting", `reason="chain-unreachable"`},
	"pod-waiting":           {"keysteward_oldest_request_age_seconds", ""},
	"kubernetes-cluster":    {"keysteward_kubernetes_cluster_state", `state="unreachable"`},
	"kubernetes-credential": {"keysteward_kubernetes_cluster_credential_expiry_timestamp_seconds", ""},
}

// Each kind of item gets a namespace of its own, and the rules select them all. So promtool, whose
// time goes into evaluating each rule at each step, plays the hour only once.
func TestEveryAttentionItemFiresItsAlert(t *testing.T) {
	t.Parallel()
	require.Greater(t, len(attention.All()), 40)
	s := &alertCase{Name: "attention items", Interval: "30s"}
	for _, k := range attention.All() {
		code := k.Code()
		s.part = "item-" + code
		s.with("keysteward_leader", "a", "", throughout)
		s.withItem("a", code, string(k.Severity()), throughout)
		if cause, own := causeOf[code]; own {
			values := map[string]string{
				"member-check":   "0x240",
				"pod-waiting":    "7200x240",
				"member-starved": "0+15x240",
			}[code]
			s.with(cause.metric, "a", cause.labels, cmp.Or(values, throughout))
		}
		if k.Severity() == wire.SeverityCritical {
			// The scrape and the evaluation can each take 30 seconds more.
			s.fires("1m", "severity", "critical")
		}
		if k.Alert() != "" {
			s.fires("65m", "namespace", s.part)
		}
		s.fires("65m", "alertname", k.Alert())
	}
	rules := strings.ReplaceAll(string(alertCaseRules(t)), `namespace=\"`+namespace+`\"`, `namespace=~\"item-.+\"`)
	requireAlertCasesWith(t, []byte(rules), []*alertCase{s})
}

// These series are written by hand. TestAlertsFireForRealNodes uses those of real nodes.
func TestAlertsFireInPrometheus(t *testing.T) {
	t.Parallel()
	scenes := []*alertCase{
		newAlertCase("healthy").fires("65m", "alertname", ""),
		(&alertCase{Name: "no scrape", Interval: "30s"}).with("keysteward_leader", "a", "", "1x4 stale").
			fires("5m", "alertname", "KeystewardScrapeFails"),
		newAlertCase("one node is cut off").withItem("a", "no-leader", "critical", "0x240").
			withItem("b", "no-leader", "critical", throughout).
			withItem("b", "member-lagging", "warning", throughout).fires("10m", "alertname", ""),
		newAlertCase("the leader changes").withItem("a", "beacon-node", "warning", "1x9 0x20").
			withItem("b", "beacon-node", "warning", "0x11 1x8 0x10").
			fires("5m30s", "alertname", "KeystewardBeaconNodeDown").fires("7m", "alertname",
			"KeystewardBeaconNodeDown").
			fires("14m", "alertname", ""),
		newAlertCase("a certificate ends").with("keysteward_tls_certificate_expiry_timestamp_seconds",
			"a", "", throughout).
			fires("15m", "alertname", "KeystewardCertificateEnds"),
		newAlertCase("a proxy reaches no node").with("keysteward_proxy_requests_total", "p",
			`result="unanswered"`, "0+1x240").
			fires("15m", "alertname", "KeystewardProxyUnanswered"),
		newAlertCase("a proxy loses one request").with("keysteward_proxy_requests_total", "p",
			`result="unanswered"`, "0x4 1x236").
			fires("12m", "alertname", "").fires("13m", "alertname", ""),
		newAlertCase("a proxy never becomes ready").with("keysteward_proxy_ready", "p", "", "0x240").
			fires("30m", "alertname", "").fires("36m", "alertname", "KeystewardProxyNotReady"),
		newAlertCase("a proxy reaches another cluster").with("keysteward_proxy_clusters", "p", "", "1x40 2x200").
			fires("9m", "alertname", "").fires("55m", "alertname", "KeystewardProxyClustersDiffer"),
		newAlertCase("bulk work waits").withSignatures("ATTESTATION", 1000, 0).
			withSignatures("AGGREGATION_SLOT", 500, 500).
			withSignatures("VALIDATOR_REGISTRATION", 500, 500).fires("15m", "alertname", ""),
		newAlertCase("bulk work hides no slow duty").withSignatures("ATTESTATION", 95, 5).
			withSignatures("AGGREGATION_SLOT", 1000, 0).
			fires("15m", "alertname", "KeystewardSignaturesSlow"),
	}
	requireAlertCases(t, scenes)
}

func TestGraveChangeFiresItsAlert(t *testing.T) {
	t.Parallel()
	const alert = "KeystewardGraveChange"
	// Each list of values belongs to another node, and has two samples for each minute.
	counts := func(name string, values ...string) *alertCase {
		s := newAlertCase(name)
		for i, v := range values {
			s.with("keysteward_grave_changes_total", fmt.Sprint("n", i), `kind="restore"`, v)
		}
		return s
	}
	silent := func(s *alertCase) *alertCase {
		s.Checks = append(s.Checks, alertCaseCheck{Expr: "count_over_time(ALERTS[1h])", At: "60m"})
		return s
	}
	requireAlertCases(t, []*alertCase{
		counts("the first change", "0x60 1x60", "0x61 1x59").fires("29m", "alertname", "").
			fires("31m", "alertname", alert).fires("40m", "severity", "warning").fires("50m", "alertname", ""),
		counts("a change soon after the first scrape", "0 1x60").fires("1m", "alertname", alert),
		counts("a change while nothing is scraped", "2x20 stale _x80 3x60").
			fires("52m", "alertname", alert).fires("75m", "alertname", ""),
		counts("a change with which the pod is replaced", "2x60 stale", "_x64 3x60").fires("34m", "alertname", alert),
		counts("a change in a rebuilt cluster", "5x20 stale", "_x60 0x40 1x40").fires("52m", "alertname", alert),
		counts("a lagging node repeats nothing", "0x10 1x110", "0x90 1x30").fires("47m", "alertname", ""),
		silent(counts("Prometheus is new", "7x120")),
		silent(counts("all nodes restart", "7x40 stale _x4 7x80", "7x40 stale _x8 7x80")),
		silent(counts("a member is added", "7x120", "_x40 7x80")),
		silent(counts("only a lagging node answers", "7x40 stale _x4 7x80", "6x120")),
	})
}

// requireAlertCases has promtool evaluate the chart's rules.
func requireAlertCases(t *testing.T, scenes []*alertCase) {
	t.Helper()
	requireAlertCasesWith(t, alertCaseRules(t), scenes)
}

func alertCaseRules(t *testing.T) []byte {
	t.Helper()
	_, rules := alertRules(t, "--set", "metrics.alerts.restingLongerThan=1h")
	return rules
}

func requireAlertCasesWith(t *testing.T, rules []byte, scenes []*alertCase) {
	t.Helper()
	tests, err := json.Marshal(map[string]any{
		"rule_files":          []string{"rules.json"},
		"evaluation_interval": "30s",
		"tests":               scenes,
	})
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "rules.json"), rules, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "tests.json"), tests, 0o600))
	out, err := run(t, nil, programs.Path(t, "promtool"), "test", "rules", filepath.Join(dir, "tests.json"))
	require.NoError(t, err, out)
}
