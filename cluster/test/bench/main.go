package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/keysteward/keysteward/node"
)

// figure is one measured value.
type figure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	P50ms float64 `json:"p50Ms,omitempty"`
	P99ms float64 `json:"p99Ms,omitempty"`
	Runs  int     `json:"runs,omitempty"`
	// OfEtcd is the value as a multiple of etcd's; 0 if not compared.
	OfEtcd float64 `json:"ofEtcd,omitempty"`
}

type options struct {
	bin       string
	baseline  string
	duration  time.Duration
	failovers int
	poolKeys  int
	imported  int

	commandKeys string

	only       string
	tool       string
	rounds     int
	keys       int
	state      string
	markdown   bool
	heartbeat  time.Duration
	kubernetes string
	turns      int
	clouds     int
	apiServers int

	signingKeys int
	loadedKeys  int
	sharedKeys  int
	sharedPods  int
	postgresql  string
	dirk        string
}

func main() {
	var o options
	flag.StringVar(&o.bin, "bin", "bin", "folder with keysteward and keysteward-local")
	flag.StringVar(&o.baseline, "baseline", "",
		"bin folder of another version, to compare with in the section overload")
	flag.DurationVar(&o.duration, "duration", 5*time.Second, "duration of each load")
	flag.IntVar(&o.failovers, "failovers", 20,
		"repetitions of each failure, such as a killed leader or a disk that hangs")
	flag.IntVar(&o.poolKeys, "stock", 500, "deposited keys in the pool before measuring")
	flag.IntVar(&o.imported, "imported", 1000, "keystores to import")
	flag.StringVar(
		&o.commandKeys,
		"command-keys",
		"500,5000",
		"comma-separated numbers of keys in the section commands",
	)
	flag.StringVar(&o.only, "only", "", "all, or comma-separated sections to measure: "+sectionNames())
	flag.StringVar(&o.kubernetes, "kubernetes", "scripts/kubernetes", "script that starts a Kubernetes")
	flag.StringVar(&o.tool, "tool", "scripts/tool", "script that builds etcd and its load generator")
	flag.IntVar(&o.rounds, "rounds", 3,
		"runs of each load that is compared with another program, kills in shared, starts in shared-start")
	flag.DurationVar(&o.heartbeat, "heartbeat-timeout", node.DefaultHeartbeatTimeout,
		"heartbeat timeout of nodes without API, and in the section shared; increase it on a busy machine")
	flag.BoolVar(&o.markdown, "markdown", false, "print the figures as Markdown")
	flag.IntVar(&o.keys, "keys", 1_000_000, "keys of the large state; pods with 100 keys each hold nine tenths")
	flag.StringVar(&o.state, "state", "", "file for the large state, reused if it exists: creating it takes minutes")
	flag.IntVar(&o.turns, "turns", 20, "single certificates, alternating with a bare client-go program")
	flag.IntVar(&o.clouds, "clouds", 200, "clouds to instantiate concurrently")
	flag.IntVar(&o.apiServers, "api-servers", 10, "Kubernetes API servers of many-clouds; each takes 500 MB")
	flag.IntVar(&o.signingKeys, "signing-keys", 20_000,
		"keys that use the remote signer; with more, only rates are measured")
	flag.IntVar(&o.loadedKeys, "loaded-keys", manyKeystores, "keystores that Lodestar loads in the section loading")
	flag.IntVar(&o.sharedKeys, "shared-keys", 100_000, "keys of the shared pool")
	flag.IntVar(&o.sharedPods, "shared-pods", 100, "pods of the shared pool, each with a signer-proxy process")
	flag.StringVar(&o.postgresql, "postgresql", "scripts/test/postgresql",
		"script that prints the folder of PostgreSQL's programs")
	flag.StringVar(&o.dirk, "dirk", "", "Dirk's program, whose highest rate is then compared in the section signing")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	var err error
	switch flag.Arg(0) {
	case nodeProcessArg:
		err = runNodeProcess(ctx, flag.Args()[1:])
	case clientProcessArg:
		err = runClientProcess(ctx, os.Stdin, os.Stdout)
	default:
		err = run(ctx, o, os.Stdout)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options, out io.Writer) (err error) {
	chosen, err := o.selectedSections()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "keysteward-bench-")
	if err != nil {
		return fmt.Errorf("temporary folder: %w", err)
	}
	b := &bench{options: o}
	defer func() {
		if err != nil || b.hadProblems {
			err = errors.Join(err, keepLogs(dir))
		}
		_ = os.RemoveAll(dir)
	}()
	err = b.measureAll(ctx, dir, chosen)
	if o.markdown {
		printMarkdown(out, b.figures)
	} else {
		printTable(out, b.figures)
	}
	for _, text := range b.leftOut {
		_, _ = fmt.Fprintln(out, "\nLeft out:", text)
	}
	return errors.Join(err, writeJSON(b.figures))
}

func printTable(out io.Writer, figures []figure) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintln(w, "what\tvalue\tunit\tp50 ms\tp99 ms\tof etcd's\t")
	for _, f := range figures {
		_, _ = fmt.Fprintf(w, "%s\t%.3f\t%s\t%s\t%s\t%s\t\n",
			f.Name, f.Value, f.Unit, formatOptional(f.P50ms), formatOptional(f.P99ms), formatOptional(f.OfEtcd))
	}
	_ = w.Flush()
}

// printMarkdown prints rows of a table in Markdown.
func printMarkdown(out io.Writer, figures []figure) {
	_, _ = fmt.Fprintln(out, "| what | value | 50th / 99th percentile, ms | of etcd's |\n| --- | --- | --- | --- |")
	for _, f := range figures {
		percentiles := ""
		compared := ""
		if f.P99ms > 0 {
			percentiles = fmt.Sprintf("%.2f / %.2f", f.P50ms, f.P99ms)
		}
		if f.OfEtcd > 0 {
			compared = fmt.Sprintf("%.2f", f.OfEtcd)
		}
		_, _ = fmt.Fprintf(out, "| %s | %s %s | %s | %s |\n",
			f.Name, formatRounded(f.Value), f.Unit, percentiles, compared)
	}
}

// formatRounded omits decimals from 100 on.
func formatRounded(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

func formatOptional(v float64) string {
	if v == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f", v)
}

func writeJSON(figures []figure) error {
	path := os.Getenv("BENCH_JSON")
	if path == "" {
		return nil
	}
	b, err := json.MarshalIndent(map[string]any{"figures": figures}, "", "  ")
	if err != nil {
		return fmt.Errorf("BENCH_JSON: %w", err)
	}
	if err := os.WriteFile(path, append(b, '\n'), 0o644); err != nil { //nolint:gosec // figures are public
		return fmt.Errorf("BENCH_JSON: %w", err)
	}
	return nil
}
