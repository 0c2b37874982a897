//go:build integration

package deploy

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/test/programs"
)

// TestManualForOwnMachinesWorks runs the manual's commands, and has promtool evaluate the
// plain rules for what the nodes export.
func TestManualForOwnMachinesWorks(t *testing.T) {
	t.Parallel()
	steps := codeBlocks(t, "operate/operations.md", "Start a cluster on your own machines")
	require.Len(t, steps, 5, "certificates, server, seed, key, proxy")
	m := newMachines(t)
	m.startChain()
	m.run(t, steps[0])
	m.startNode("n1", steps[1])
	killSecond := m.startNode("n2", steps[1])
	killThird := m.startNode("n3", steps[1])
	m.run(t, codeBlocks(t, "operate/monitoring.md", "Outside Kubernetes")[0])
	m.awaitMetrics(`(?m)^keysteward_failure_tolerance 1$`, nil, "n1", "n2", "n3")
	m.run(t, steps[2]+steps[3])

	proxy := porttest.Reserve(t).String()
	m.start("cp certificates/ca/api.crt .; exec " + strings.TrimSpace(steps[4]) + " --listen " + proxy)
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		require.Regexp(ct, `0x[0-9a-f]{96}`, m.run(ct, "curl -sSf http://"+proxy+"/api/v1/eth2/publicKeys"))
	}, 4*patience, 25*tick)

	unsettled := regexp.MustCompile(raisedItem.String() + "|" + notReady.String())
	healthy := m.awaitMetrics(`(?m)^keysteward_failure_tolerance 1$`, unsettled, "n1", "n2", "n3")
	killSecond()
	killThird()
	alone := m.awaitMetrics(`keysteward_attention\{code="no-leader".*\} 1`, nil, "n1")
	alone.Checks = []alertCaseCheck{{
		Expr:    `count(ALERTS{alertstate="firing",alertname="KeystewardNoLeader"})`,
		At:      "1m",
		Samples: []alertCaseSample{{"{}", 1}},
	}}
	nobody := &alertCase{Name: "no node", Interval: "5m"}
	requireAlertCasesWith(t, plainRules(t), []*alertCase{
		healthy.fires("16m", "alertname", ""), alone, nobody.fires("2m", "alertname", "KeystewardScrapeFails"),
	})
}

// codeBlocks returns the indented blocks between a heading of a page and the next heading.
func codeBlocks(t *testing.T, page, heading string) []string {
	t.Helper()
	_, rest, _ := strings.Cut(document(t, page), "# "+heading+"\n")
	section, _, _ := strings.Cut(rest, "\n#")
	blocks := regexp.MustCompile(`(?m)(^ {4}.*\n)+`).FindAllString(section, -1)
	require.NotEmpty(t, blocks, "%s has no commands under %q", page, heading)
	return blocks
}

// machines runs the commands for all of the manual's machines in one folder, on loopback.
type machines struct {
	t         *testing.T
	dir, path string
	// replacements has pairs of a text in the manual and its value in the test.
	replacements []string
}

func newMachines(t *testing.T) *machines {
	t.Helper()
	m := &machines{t: t, dir: t.TempDir(), path: os.Getenv("PATH")}
	for _, name := range []string{"keysteward", "keysteward-local", "promtool"} {
		m.path = filepath.Dir(programs.Path(t, name)) + ":" + m.path
	}
	for _, host := range []string{"n1.example", "n2.example", "n3.example"} {
		for _, port := range []string{":8200", ":8300", ":9000"} {
			m.replacements = append(m.replacements, host+port, porttest.Reserve(t).String())
		}
		m.replacements = append(m.replacements, host, "127.0.0.1")
	}
	require.NoError(t, os.CopyFS(filepath.Join(m.dir, "cluster/deploy/prometheus"), os.DirFS("prometheus")))
	return m
}

func (m *machines) shell(ctx context.Context, t require.TestingT, script string) *exec.Cmd {
	script = strings.NewReplacer(m.replacements...).Replace(script)
	require.NotContains(t, script, ".example", "the test must stay on loopback")
	cmd := exec.CommandContext(ctx, "bash", "-euc", script)
	cmd.Dir = m.dir
	cmd.Env = []string{"HOME=" + m.dir, "PATH=" + m.path, "KEYSTEWARD_TIMEOUT=2m"}
	return cmd
}

func (m *machines) run(t require.TestingT, script string) string {
	out, err := m.shell(m.t.Context(), t, script).CombinedOutput()
	require.NoError(t, err, "%s\n%s", script, out)
	return string(out)
}

// start runs a script in the background. The script must end with exec, so that kill reaches its
// program.
func (m *machines) start(script string) (kill func()) {
	m.t.Helper()
	log := new(logtest.Log)
	cmd := m.shell(m.t.Context(), m.t, script)
	cmd.Stderr = log
	require.NoError(m.t, cmd.Start())
	kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		m.t.Logf("%s\n%s", script, log)
	})
	m.t.Cleanup(kill)
	return kill
}

// startChain replaces the manual's network by a development chain, which has no beacon node.
func (m *machines) startChain() {
	m.t.Helper()
	address := porttest.Reserve(m.t).String()
	m.start("exec keysteward-local chain --dir chain --listen " + address)
	var contract []string
	require.Eventually(m.t, func() bool {
		values, _ := os.ReadFile(filepath.Join(m.dir, "chain/values.yaml"))
		contract = regexp.MustCompile(`depositContract: "(\w+)"`).FindStringSubmatch(string(values))
		return contract != nil
	}, 4*patience, tick)
	network := fmt.Sprintf("custom --chain-id %d --deposit-contract %s --fork-version 0x%x --confirmations 1",
		devchain.DefaultChainID, contract[1], devchain.ForkVersion)
	genesis := "--genesis-time 1700000000 --genesis-validators-root 0x" + strings.Repeat("5a", 32)
	m.replacements = append(m.replacements,
		"hoodi", network, "geth.example:8545", address,
		"--beacon-api http://beacon.example:5052", genesis, "ADDRESS", local.WithdrawalAddress)
}

// startNode adapts the manual's command for n1 to a node.
func (m *machines) startNode(name, command string) (kill func()) {
	m.t.Helper()
	command = strings.NewReplacer(
		"--peers n1=n1", "--peers n1=n1", "n1", name, "-addr :", "-addr "+name+".example:",
		"/etc/keysteward", `"$PWD"`, "/var/lib/keysteward", "data", "/var/log/keysteward", ".",
	).Replace(command)
	return m.start(fmt.Sprintf("cp kek chain/funding/* %[1]s; cd %[1]s; exec %[2]s",
		"certificates/nodes/"+name, command))
}

// awaitMetrics scrapes nodes with the files of Prometheus until their metrics match wanted, but not
// unwanted, which may be nil. In the returned case they export these values for 20 minutes.
func (m *machines) awaitMetrics(wanted string, unwanted *regexp.Regexp, nodes ...string) *alertCase {
	m.t.Helper()
	const scrape = "cd monitoring; curl -sSf --cacert keysteward-ca.crt --cert prometheus.crt --key prometheus.key "
	s := &alertCase{Name: strings.Join(nodes, " "), Interval: "5m"}
	require.EventuallyWithT(m.t, func(ct *assert.CollectT) {
		s.Series = nil
		found := false
		for _, name := range nodes {
			text := m.run(ct, scrape+"https://"+name+".example:8200/metrics")
			found = found || regexp.MustCompile(wanted).MatchString(text)
			if unwanted != nil {
				require.Empty(ct, unwanted.FindString(text))
			}
			for _, sample := range sampleLine.FindAllStringSubmatch(text, -1) {
				series := fmt.Sprintf(`%s{job="any",instance=%q,%s}`, sample[1], name, sample[2])
				s.Series = append(s.Series, alertCaseSeries{series, sample[3] + "x4"})
			}
		}
		require.True(ct, found, "no node exports %s", wanted)
	}, 4*patience, 25*tick)
	return s
}
