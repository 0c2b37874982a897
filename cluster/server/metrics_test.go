package server

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	dto "github.com/prometheus/client_model/go"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/logqueue"
	"github.com/keysteward/keysteward/node/pki"
	"github.com/keysteward/keysteward/node/pki/pkitest"
)

// componentsWithEverything returns the components of a node with all options. It does not start it.
func componentsWithEverything(t *testing.T) *components {
	t.Helper()
	dir := t.TempDir()
	raft := pkitest.NewAuthority(t, "Raft CA")
	api := pkitest.NewAuthority(t, "API CA")
	clients := pkitest.NewAuthority(t, "Client CA")
	members := raft.Write(t, t.TempDir(), []string{"127.0.0.1"})
	servers := api.Write(t, t.TempDir(), []string{"127.0.0.1"})
	callers := clients.Write(t, t.TempDir(), []string{"127.0.0.1"})
	kubeconfig := filepath.Join(dir, "kubeconfig")
	require.NoError(t, os.WriteFile(kubeconfig, []byte(`{"apiVersion":"v1","kind":"Config","current-context":"c",
		"clusters":[{"name":"c","cluster":{"server":"https://127.0.0.1:1"}}],
		"users":[{"name":"u","user":{"token":"t"}}],
		"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`), 0o600))
	flags, _ := flagsOf(t, append(tlsFlags(members, servers, callers),
		"--kubernetes", kubeconfig, "--pods", "a/b", "--witness", "kubernetes",
		"--audit-file", filepath.Join(dir, "audit.jsonl"),
		"--beacon-api", "http://127.0.0.1:1", "--network", "hoodi",
		"--execution-rpc", "http://127.0.0.1:1", "--bls-withdrawal",
		"--funding-signer", "http://127.0.0.1:1", "--funding-address", "0x00000000219ab540356cBB839Cbe05303d7705Fa",
		"--otlp-endpoint", "http://127.0.0.1:1", "--signer-addr", "127.0.0.1:0", "--confirm-attestations", "1",
		"--backup-every", "1h", "--backup-to", dir)...)
	var o options
	f := pflag.NewFlagSet("server", pflag.ContinueOnError)
	o.bind(f)
	require.NoError(t, f.Parse(flags[1:]))
	require.NoError(t, o.check())
	p, err := o.assemble(t.Context(), logqueue.New(io.Discard, logqueue.Text(slog.LevelError)))
	require.NoError(t, err)
	t.Cleanup(p.closeUnstarted)
	return p
}

func tlsFlags(members, servers, callers pki.Files) []string {
	return []string{
		"--raft-tls-cert", members.Cert, "--raft-tls-key", members.Key, "--raft-tls-ca", members.CA,
		"--tls-cert", servers.Cert, "--tls-key", servers.Key, "--tls-client-ca", callers.CA,
	}
}

// exportedMetrics returns the labels of all metrics by name.
func exportedMetrics(r *prometheus.Registry) map[string][]string {
	descs := make(chan *prometheus.Desc)
	go func() {
		defer close(descs)
		r.Describe(descs)
	}()
	list := make(map[string][]string)
	for d := range descs {
		match := described.FindStringSubmatch(d.String())
		list[match[1]] = strings.FieldsFunc(match[2], func(r rune) bool { return r == ',' })
	}
	return list
}

var described = regexp.MustCompile(`^Desc{fqName: "([^"]*)".*variableLabels: {([^}]*)}}$`)

type row struct{ kind, labels, help string }

var rowOf = regexp.MustCompile("(?m)^\\| `(keysteward_[a-z0-9_]+)` \\| (\\w+) \\| ([^|]*)\\| ([^|]+) \\|$")

// table returns the rows of all tables in docs/reference/metrics.md.
func table(t *testing.T) map[string]row {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", "reference/metrics.md"))
	require.NoError(t, err)
	rows := make(map[string]row)
	for _, m := range rowOf.FindAllStringSubmatch(string(text), -1) {
		require.NotContains(t, rows, m[1], "twice")
		rows[m[1]] = row{kind: m[2], labels: strings.NewReplacer("`", "", " ", "").Replace(m[3]), help: m[4]}
	}
	require.Len(t, rows, strings.Count(string(text), "\n| `keysteward_"), "a row has another format")
	return rows
}

func TestEveryMetricIsInTheTable(t *testing.T) {
	t.Parallel()
	p := componentsWithEverything(t)
	rows := table(t)
	shown := exportedMetrics(p.metrics)
	families, err := p.metrics.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), "keysteward_") {
			continue
		}
		require.Contains(t, rows, f.GetName(), "missing in the table")
		require.Equal(t, strings.ToLower(f.GetType().String()), rows[f.GetName()].kind, f.GetName())
		var labels []string
		for _, l := range f.GetMetric()[0].GetLabel() {
			labels = append(labels, l.GetName())
		}
		shown[f.GetName()] = labels
	}
	for name, labels := range shown {
		if !strings.HasPrefix(name, "keysteward_") {
			require.Regexp(t, "^(go|process)_", name)
			continue
		}
		require.Contains(t, rows, name, "missing in the table")
		require.ElementsMatch(t, labels,
			strings.FieldsFunc(rows[name].labels, func(r rune) bool { return r == ',' }), name)
	}
	for name := range rows {
		require.Contains(t, shown, name, "no such metric")
	}
}

func TestMetricsFollowPrometheusConventions(t *testing.T) {
	t.Parallel()
	p := componentsWithEverything(t)
	families, err := p.metrics.Gather()
	require.NoError(t, err)
	have := make(map[string]bool)
	for _, f := range families {
		have[f.GetName()] = true
	}
	kinds := map[string]dto.MetricType{
		"counter":   dto.MetricType_COUNTER,
		"gauge":     dto.MetricType_GAUGE,
		"histogram": dto.MetricType_HISTOGRAM,
	}
	for name, r := range table(t) {
		if have[name] {
			continue
		}
		kind, known := kinds[r.kind]
		require.True(t, known, name)
		families = append(families, &dto.MetricFamily{Name: &name, Help: &r.help, Type: &kind})
	}
	families = slices.DeleteFunc(families, func(f *dto.MetricFamily) bool {
		return !strings.HasPrefix(f.GetName(), "keysteward_")
	})
	problems, err := promlint.NewWithMetricFamilies(families).Lint()
	require.NoError(t, err)
	require.Empty(t, problems)
}
