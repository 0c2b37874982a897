//go:build integration

package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

// Labels of the targets of the chart's ServiceMonitor, and of another release in its namespace.
const (
	ownRelease   = `job="keysteward-peers",service="keysteward-peers",`
	otherRelease = `job="hoodi-peers",service="hoodi-peers",`
)

func emptyAlertCase(name string) *alertCase { return &alertCase{Name: name, Interval: "30s"} }

// pages requires exactly these alerts at a time. Each is its name without the prefix, a space, and
// its labels other than the namespace and the severity.
func (s *alertCase) pages(at string, alerts ...string) *alertCase {
	const firing = `count without (alertstate, namespace, severity) (ALERTS{alertstate="firing"})`
	check := alertCaseCheck{Expr: firing, At: at}
	for _, alert := range alerts {
		name, labels, _ := strings.Cut(alert, " ")
		sample := alertCaseSample{fmt.Sprintf(`{alertname="Keysteward%s",%s}`, name, labels), 1}
		check.Samples = append(check.Samples, sample)
	}
	s.Checks = append(s.Checks, check)
	return s
}

// withWarning adds the only item of a code, as a node of this version exports it.
func (s *alertCase) withWarning(pod, code, subject, values string) *alertCase {
	return s.withCount(pod, code, "warning", values).withSubject(pod, code, subject, values)
}

func (s *alertCase) withSubject(pod, code, subject, values string) *alertCase {
	labels := fmt.Sprintf(`code=%q,severity="warning",%s`, code, subject)
	return s.with("keysteward_attention_subject", pod, labels, values)
}

// withNodeOfThree adds the counts of a node in a cluster of three that a leads.
func (s *alertCase) withNodeOfThree(pod string, unreachable int) *alertCase {
	leads := map[bool]string{true: throughout, false: "0x240"}[pod == "a"]
	return s.with("keysteward_leader", pod, "", leads).
		with("keysteward_members", pod, `vote="yes"`, "3x240").
		with("keysteward_failure_tolerance", pod, "", fmt.Sprint(1-unreachable, "x240")).
		withCount(pod, "member-unreachable", "warning", fmt.Sprint(unreachable, "x240"))
}

// withNames adds the names that a node exports. It reaches a and b.
func (s *alertCase) withNames(pod, reachesC string) *alertCase {
	return s.with("keysteward_member_info", pod, fmt.Sprintf("member=%q", pod), throughout).
		with("keysteward_member_up", pod, `member="a"`, throughout).
		with("keysteward_member_up", pod, `member="b"`, throughout).
		with("keysteward_member_up", pod, `member="c"`, reachesC)
}

func TestAlertsNameTheirSubjects(t *testing.T) {
	t.Parallel()
	const (
		unreachable = `NeedsAttention code="member-unreachable",`
		missed      = `DutiesMissed code="duties-missed",`
		first       = `pool="alder",pod_namespace="ns",pod_name="p0"`
		second      = `pool="alder",pod_namespace="ns",pod_name="p1"`
	)
	renamed := newAlertCase("the pod's name keeps changing").withCount("a", "votes-wrong", "warning", throughout)
	for i := range 4 {
		renamed.withSubject("a", "votes-wrong", fmt.Sprintf(`pool="alder",pod_name="p%d"`, i),
			strings.Repeat("_ ", 4*i)+"1x3 stale")
	}
	inTurn := emptyAlertCase("members fail in turn").withNodeOfThree("a", 1).withNodeOfThree("b", 1).
		withSubject("a", "member-unreachable", `member="b"`, strings.Repeat("1x7 stale _x7 ", 4)).
		withSubject("a", "member-unreachable", `member="c"`, "_x8 "+strings.Repeat("1x7 stale _x7 ", 4))
	requireAlertCases(t, []*alertCase{
		inTurn.pages("15m").pages("21m", "ToleratesNoFailure"),
		emptyAlertCase("a critical item can mute the dead follower").withNodeOfThree("a", 1).withNodeOfThree("b", 1).
			withSubject("a", "member-unreachable", "", throughout).
			withItem("a", "key-front-run", "critical", throughout).
			pages("6m", unreachable, `NeedsAttention code="key-front-run"`, "ToleratesNoFailure"),
		emptyAlertCase("so can one of another cluster").withNodeOfThree("a", 1).withNodeOfThree("b", 1).
			withSubject("a", "member-unreachable", "", throughout).
			withSeriesOfItem("a", `cluster="west",code="key-front-run",severity="critical"`, throughout).
			pages("6m", unreachable, `NeedsAttention cluster="west",code="key-front-run"`, "ToleratesNoFailure"),
		emptyAlertCase("a follower is dead").withNodeOfThree("a", 1).withNodeOfThree("b", 1).
			withNames("a", "0x240").withSubject("a", "member-unreachable", `member="c"`, throughout).
			pages("4m30s").pages("5m", unreachable+`member="c"`).pages("25m", unreachable+`member="c"`),
		newAlertCase("no member is down, but none may fail").with("keysteward_failure_tolerance", "a", "", "0x240").
			pages("6m", "ToleratesNoFailure"),
		newAlertCase("a slow rolling restart").withCount("a", "member-unreachable", "warning", "1x15 0x20").
			withSubject("a", "member-unreachable", `member="b"`, "1x7 stale").
			withSubject("a", "member-unreachable", `member="c"`, "_x8 1x7 stale").pages("6m").pages("8m"),
		newAlertCase("a second pod dies").withWarning("a", "duties-missed", first, throughout).
			withSubject("a", "duties-missed", second, "_x10 1x20").
			pages("4m", missed+first).pages("6m", missed+first, missed+second),
		newAlertCase("another pool has its own wait").withWarning("a", "signing-paused", `pool="alder"`, throughout).
			withSubject("a", "signing-paused", `pool="birch"`, "_x12 1x4 stale").
			pages("8m", `SigningPaused code="signing-paused",pool="alder"`),
		newAlertCase("a gap does not begin the wait again").
			withWarning("a", "signing-paused", `pool="alder"`, "1x12 stale _ 1x20").
			pages("10m", `SigningPaused code="signing-paused",pool="alder"`),
		renamed.pages("5m", `NeedsAttention code="votes-wrong",pool="alder",pod_name="p2"`),
		newAlertCase("a pod waits").with("keysteward_oldest_request_age_seconds", "a", "", "7200x240").
			withWarning("a", "pod-waiting", first, throughout).pages("1m", "PodsWait "+first),
	})
}

func TestBlindSpotsAlert(t *testing.T) {
	t.Parallel()
	// Each list has the start times of one node's process.
	restarts := func(name string, starts ...string) *alertCase {
		s := emptyAlertCase(name).with("process_start_time_seconds", "another-program", "", "0+1x60")
		for i, values := range starts {
			pod := fmt.Sprint("n", i)
			s.with("keysteward_leader", pod, "", "0x240").with("process_start_time_seconds", pod, "", values)
		}
		return s
	}
	const thrice = "1x4 stale 2x4 stale 3x4 stale 4x40"
	requireAlertCases(t, []*alertCase{
		emptyAlertCase("the leader is not scraped").withNodeOfThree("b", 0).withNodeOfThree("c", 0).
			withNames("b", throughout).withNames("c", throughout).pages("6m", `MemberNotScraped member="a"`),
		emptyAlertCase("a scraped node has no name").withNodeOfThree("b", 0).withNodeOfThree("c", 0).
			withNames("b", throughout).pages("6m", "MemberNotScraped"),
		emptyAlertCase("all are scraped, and two have no name").withNodeOfThree("a", 0).withNodeOfThree("b", 0).
			withNodeOfThree("c", 0).withNames("b", throughout).pages("6m"),
		restarts("one node crashes", thrice, "1x60").pages("8m").pages("10m", `MemberRestarts pod="n0"`),
		restarts("three rolling restarts", thrice, "1x6 2x5 3x5 4x40").pages("10m").pages("12m"),
		restarts("all nodes crash", "0+1x60", "0+1x60").
			pages("8m", `MemberRestarts pod="n0"`, `MemberRestarts pod="n1"`),
	})
}

func TestEachClusterIsJudgedAlone(t *testing.T) {
	t.Parallel()
	const (
		noLeader = `code="no-leader",severity="critical"`
		east     = `cluster="east",` + ownRelease
		west     = `cluster="west",` + ownRelease
		ofEast   = ` cluster="east",job="keysteward-peers"`
	)
	node := func(s *alertCase, target, lacksLeader string) *alertCase {
		return s.with("keysteward_leader", "a", target, lacksLeader).
			withSeriesOfItem("a", target+noLeader, lacksLeader)
	}
	// The node in the east has no leader, and dies after five minutes.
	outage := func(other string) *alertCase {
		return node(node(emptyAlertCase("beside "+other), east, "1x9 stale"), other, "0x240").
			with("up", "a", east, "1x9 0x230").
			pages("4m", "NoLeader"+ofEast).pages("6m", "NoLeader"+ofEast, "ScrapeFails"+ofEast)
	}
	requireAlertCases(t, []*alertCase{
		outage(west),
		outage(`cluster="east",` + otherRelease),
		node(node(emptyAlertCase("the other release fails"), ownRelease, "0x240"), otherRelease, throughout).
			pages("2m"),
		node(node(emptyAlertCase("the targets vanish"), east, "0x4 stale"), west, "0x240").
			pages("4m", "ScrapeFails"+ofEast).pages("75m", "ScrapeFails"+ofEast),
		node(emptyAlertCase("never scraped"), west, "0x240").with("up", "a", east, "0x240").
			pages("2m", "ScrapeFails"+ofEast),
		newAlertCase("proxies").
			with("keysteward_proxy_clusters", "p", `cluster="east"`, "2x240").
			with("keysteward_proxy_clusters", "p", `cluster="west",keysteward="`+namespace+`/keysteward"`, "2x240").
			with("keysteward_proxy_clusters", "q", `keysteward="`+namespace+`/hoodi"`, "2x240").
			pages("11m", `ProxyClustersDiffer cluster="east",pod="p"`, `ProxyClustersDiffer cluster="west",pod="p"`),
	})
	requireAlertCasesWith(t, plainRules(t), []*alertCase{
		outage(`cluster="east",`+otherRelease).pages("75m", "ScrapeFails"+ofEast),
	})
}

func TestProxiesNameTheirRelease(t *testing.T) {
	t.Parallel()
	render := func(signer string) string {
		out, err := run(t, nil, programs.Path(t, "helm"), "template", "lido", "validators/chart", "--set",
			requiredValues, "--set", "podMonitor.enabled=true,keysteward.signers={"+signer+"}")
		require.NoError(t, err, out)
		return out
	}
	require.Contains(t, render("https://hoodi-0.hoodi-peers.keys.svc:9000"),
		`targetLabel: keysteward, replacement: "keys/hoodi"`)
	require.NotContains(t, render("https://signer.test:9000"), "relabelings")
}

func TestAlertsTakeLabelsAndSeverities(t *testing.T) {
	t.Parallel()
	usual, _ := alertRules(t)
	rules, _ := alertRules(t, "--set", "metrics.alerts.ruleLabels.team=staking,metrics.alerts.clusterLabel=site",
		"--set", "metrics.alerts.severities.KeystewardGraveChange=page",
		"--set", "metrics.alerts.severities.KeystewardDutiesMissed=page")
	for i, r := range rules {
		severity := usual[i].Labels["severity"]
		if r.Alert == "KeystewardGraveChange" || r.Alert == "KeystewardDutiesMissed" {
			severity = "page"
		}
		require.Equal(t, severity, r.Labels["severity"], r.Alert)
		require.Equal(t, "staking", r.Labels["team"], r.Alert)
		require.NotContains(t, r.Expr, "(cluster,", r.Alert)
	}
	for value, says := range map[string]string{
		"severities.Paused=page":   "there is no alert Paused",
		"ruleLabels.severity=page": "the alerts set the label severity themselves",
	} {
		out, err := template(t, "-f", everything, "--set", "metrics.alerts."+value)
		require.Error(t, err)
		require.Contains(t, out, says)
	}
}

func TestChartScrapesWithACertificate(t *testing.T) {
	t.Parallel()
	_, out := rendered(t, "--show-only", "templates/monitoring.yaml",
		"--set", "metrics.serviceMonitor.enabled=true,metrics.serviceMonitor.certificateSecret=scraper")
	require.Contains(t, out, `cert: {secret: {name: "scraper", key: tls.crt}}`)
	require.Contains(t, out, `keySecret: {name: "scraper", key: tls.key}`)
	require.NotContains(t, out, "authorization")
}
