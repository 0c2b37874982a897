package server

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/harden"
	"github.com/keysteward/keysteward/node/redial"
	"github.com/keysteward/keysteward/node/reload"
)

// This file reports problems that do not stop a node from working: a wrong clock, blocked log
// output, file reloads that hang, and unlocked memory. They appear in /readyz and in metrics, but
// do not affect readiness.

// clockNote returns the /readyz line that says whether this node's clock agrees with the cluster.
// The line does not affect readiness, because a node with a wrong clock still works.
func (c *components) clockNote() node.Check {
	clock := c.node.WallClock()
	err := clock.Outvoted()
	if err == nil && c.signer != nil {
		// The signer uses the median of the voters' clocks. This node's clock can differ from that
		// median even if no majority has outvoted it.
		err = c.signer.CheckClock()
	}
	switch {
	case err != nil:
		return node.Check{Name: "clock", Detail: err.Error()}
	case !clock.Decided():
		return node.Check{Name: "clock", OK: true, Detail: "neither confirmed nor contradicted by other members"}
	}
	return node.Check{Name: "clock", OK: true, Detail: "agrees with the cluster"}
}

func (c *components) clockMetric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keysteward_clock_offset_seconds",
		Help: "Offset of this node's wall clock from the time on which the voters agree; positive if it is ahead.",
	}, func() float64 { return c.node.WallClock().Offset().Seconds() })
}

// logBlockedAfter is how long standard error may block before /readyz mentions it.
const logBlockedAfter = time.Second

// hangNotes returns /readyz lines about blocked log output and about file reloads that hang. The
// node keeps working in both cases.
func (c *components) hangNotes() []node.Check {
	var list []node.Check
	if behind := c.logQueue.Behind(); behind >= logBlockedAfter {
		list = append(list, node.Check{Name: "log", Detail: fmt.Sprintf(
			"writing to standard error is %v behind, and %d lines were dropped: check the program that reads the log",
			behind.Round(time.Second), c.logQueue.Dropped())})
	}
	if reload.Hanging() > 0 {
		list = append(list, node.Check{
			Name: "files",
			Detail: "a file system with certificates, tokens or settings does not answer: the previous versions of " +
				"these files stay in use",
		})
	}
	return list
}

// hangMetrics returns metrics about hangs that the node works around: in log output, file reloads
// and DNS lookups.
func (c *components) hangMetrics() []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "keysteward_log_lines_dropped_total",
			Help: "Log lines that were lost because standard error was blocked or failed.",
		}, func() float64 { return float64(c.logQueue.Dropped()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "keysteward_file_reloads_hanging",
			Help: "Reloads of certificates, tokens or settings that are blocked by the file system.",
		}, func() float64 { return float64(reload.Hanging()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "keysteward_dns_fallbacks_total",
			Help: "Connections to a member's last known address, because DNS did not answer.",
		}, func() float64 { return float64(redial.Fallbacks()) }),
	}
}

// logUnlockedMemory logs a warning the first time that memory for secrets cannot be locked. That
// can happen long after the start, when the keys outgrow the limit on locked memory.
func (c *components) logUnlockedMemory(ctx context.Context) error {
	// Locking one page as a test makes the warning appear even before a new node has any secrets.
	harden.FreePages(harden.NewPages(1))
	select {
	case <-harden.LockFailed():
		_, reason := harden.Unlocked()
		c.log.Warn("memory not locked: keys can be swapped to disk", "error", reason)
	case <-ctx.Done():
	}
	return nil
}

// memoryNotes returns a line for /readyz while some secrets are in unlocked memory. The line is a
// failure only if the machine can swap.
func memoryNotes() []node.Check {
	bytes, reason := harden.Unlocked()
	if bytes == 0 {
		return nil
	}
	if !harden.MaySwap() {
		return []node.Check{{
			Name:   "memory",
			OK:     true,
			Detail: fmt.Sprintf("%d KiB of secrets are not locked, but swap is off", bytes>>10),
		}}
	}
	return []node.Check{{
		Name:   "memory",
		Detail: fmt.Sprintf("%d KiB of secrets can be swapped to disk: %v", bytes>>10, reason),
	}}
}

func memoryMetric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keysteward_secrets_unlocked_bytes",
		Help: "Memory with secrets that could not be locked against swapping.",
	}, func() float64 {
		bytes, _ := harden.Unlocked()
		return float64(bytes)
	})
}
