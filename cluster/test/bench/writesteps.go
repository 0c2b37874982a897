package main

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// writeSteps divides the mean time of one client's writes among their steps. The leader's
// histograms have the same times as the spans of its traces.
func (c *localCluster) writeSteps(ctx context.Context, duration time.Duration) ([]figure, error) {
	before, err := c.secondsInHistograms(ctx)
	if err != nil {
		return nil, err
	}
	writes, err := c.load(ctx, "", loadWrites, 1, duration)
	if err != nil {
		return nil, err
	}
	after, err := c.secondsInHistograms(ctx)
	if err != nil {
		return nil, err
	}
	mean := func(name string) float64 { return (after[name] - before[name]) / float64(writes.Runs) }
	step := func(name string, seconds float64) figure {
		return figure{Name: "write of 1 client: " + name, Unit: "µs", Value: seconds * 1e6, Runs: writes.Runs}
	}
	return []figure{
		step("client, TCP and net/http", 1/writes.Value-mean("http_request")),
		step("handler", mean("http_request")-mean("command")),
		step("queue", mean("command")-mean("commit")-mean("apply")),
		step("commit", mean("commit")),
		step("apply", mean("apply")),
	}, nil
}

// secondsInHistograms returns the sums of the leader's keysteward_NAME_duration_seconds by NAME.
func (c *localCluster) secondsInHistograms(ctx context.Context) (map[string]float64, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, leader.API+"/metrics", nil)
	if err != nil {
		return nil, fmt.Errorf("read metrics: %w", err)
	}
	req.Header.Set("Authorization", "Bearer "+c.token)
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("read metrics: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%w: read metrics: %s", errHTTPLoad, resp.Status)
	}
	sums := map[string]float64{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		if name, rest, ok := strings.Cut(lines.Text(), "_duration_seconds_sum"); ok {
			seconds, err := strconv.ParseFloat(rest[strings.LastIndexByte(rest, ' ')+1:], 64)
			if err != nil {
				return nil, fmt.Errorf("read metrics: %w", err)
			}
			sums[strings.TrimPrefix(name, "keysteward_")] += seconds
		}
	}
	return sums, lines.Err()
}
