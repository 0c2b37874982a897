package server

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/redial"
	"github.com/keysteward/keysteward/node/reload"
)

// logBlockedAfter is how long standard error may block before /readyz mentions it.
const logBlockedAfter = time.Second

// hangNotes returns /readyz lines about blocked log output and about file reloads that hang. The node keeps working in both
// cases.
func (c *components) hangNotes() []node.Check {
	var list []node.Check
	if behind := c.logQueue.Behind(); behind >= logBlockedAfter {
		list = append(list, node.Check{Name: "log", Detail: fmt.Sprintf(
			"standard error is %v behind, and %d lines were dropped: check what reads it", behind.Round(time.Second), c.logQueue.Dropped())})
	}
	if reload.Hanging() > 0 {
		list = append(list, node.Check{
			Name: "files", Detail: "a file system with certificates, tokens or settings does not answer: their previous versions stay in use",
		})
	}
	return list
}

// hangMetrics returns metrics about hangs that the node works around: in log output, file reloads and DNS lookups.
func (c *components) hangMetrics() []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "keysteward_log_lines_dropped_total", Help: "Log lines that were lost because standard error was blocked or failed.",
		}, func() float64 { return float64(c.logQueue.Dropped()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "keysteward_file_reloads_hanging", Help: "Checks for changed certificates, tokens or settings that wait for the file system.",
		}, func() float64 { return float64(reload.Hanging()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "keysteward_dns_fallbacks_total", Help: "Connections to a member's last known address, because DNS did not answer.",
		}, func() float64 { return float64(redial.Fallbacks()) }),
	}
}
