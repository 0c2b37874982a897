package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/node/format"
)

// etcdConns limits the connections of etcd's load generator: with 256 clients and a connection
// each, etcd's rate is a third lower.
const etcdConns = 16

// etcdReport finds figures in the generator's report.
var etcdReport = map[string]*regexp.Regexp{
	"rate": regexp.MustCompile(`Requests/sec:\s+([0-9.]+)`),
	"p50":  regexp.MustCompile(`50% in ([0-9.]+) secs`),
	"p99":  regexp.MustCompile(`99% in ([0-9.]+) secs`),
}

// run sends total requests with etcd's own load generator.
func (c *etcdCluster) run(ctx context.Context, name string, clients, total int, args ...string) (figure, error) {
	var endpoints []string
	for _, m := range c.members {
		endpoints = append(endpoints, strings.TrimPrefix(m.client, "http://"))
	}
	conns := min(clients, etcdConns)
	all := append([]string{
		"--endpoints", strings.Join(endpoints, ","), "--precise",
		"--clients", strconv.Itoa(clients), "--conns", strconv.Itoa(conns),
	}, args...)
	//nolint:gosec // a pinned tool
	out, err := exec.CommandContext(ctx, c.generator, append(all, "--total", strconv.Itoa(total))...).CombinedOutput()
	if err != nil {
		return figure{}, fmt.Errorf("%w: load of %s: %w: %s", errEtcd, name, err, out)
	}
	numbers := make(map[string]float64)
	for what, pattern := range etcdReport {
		m := pattern.FindSubmatch(out)
		if m == nil {
			return figure{}, fmt.Errorf("%w: load of %s: no %s in its report: %s", errEtcd, name, what, out)
		}
		numbers[what], err = strconv.ParseFloat(string(m[1]), 64)
		if err != nil {
			return figure{}, fmt.Errorf("%w: load of %s: %w", errEtcd, name, err)
		}
	}
	return figure{
		Name: name + ", " + format.Plural(clients, "client"), Unit: "ops/s", Value: numbers["rate"],
		P50ms: 1000 * numbers["p50"], P99ms: 1000 * numbers["p99"], Runs: total,
	}, nil
}

// runFor runs a load for about this duration. The generator takes a number of requests, so a
// short trial estimates the rate first.
func (c *etcdCluster) runFor(
	ctx context.Context, name string, clients int, duration time.Duration, args ...string,
) (figure, error) {
	trial, err := c.run(ctx, name, clients, 100+20*clients, args...)
	if err != nil {
		return figure{}, err
	}
	return c.run(ctx, name, clients, max(100, int(trial.Value*duration.Seconds())), args...)
}

// puts writes a new key with each request to the leader.
func (c *etcdCluster) puts(ctx context.Context, clients int, duration time.Duration) (figure, error) {
	return c.runFor(ctx, "etcd put of 256 B", clients, duration, "--target-leader",
		"put", "--val-size", strconv.Itoa(commitBytes), "--key-size", "16", "--sequential-keys",
		"--key-space-size", "100000")
}

func (c *etcdCluster) reads(
	ctx context.Context, clients int, duration time.Duration, linearizable bool,
) (figure, error) {
	name := "etcd serializable range"
	level := "s"
	if linearizable {
		name = "etcd linearizable range"
		level = "l"
	}
	return c.runFor(ctx, name, clients, duration, "--target-leader", "range", "put", "--consistency", level)
}
