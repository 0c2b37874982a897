package schedule

import (
	"fmt"
	"io"

	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	last, size, every, empty prometheus.Gauge
	failures                 *prometheus.CounterVec
}

func newMetrics() *metrics {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	m := &metrics{
		last: gauge("keysteward_backup_last_success_timestamp_seconds",
			"Unix time of the newest scheduled backup known to this node; 0 if none."),
		size:  gauge("keysteward_backup_size_bytes", "Size of the newest scheduled backup."),
		every: gauge("keysteward_backup_interval_seconds", "Time between two scheduled backups."),
		empty: gauge("keysteward_backup_cluster_empty",
			"1 on a leader that skips scheduled backups because the cluster is empty."),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "keysteward_backup_failures_total",
			Help: "Failed scheduled backups and failed removals of old ones, by reason.",
		}, []string{"reason"}),
	}
	for _, r := range reasons {
		m.failures.WithLabelValues(r)
	}
	return m
}

func (m *metrics) register(r prometheus.Registerer) error {
	if r == nil {
		return nil
	}
	for _, c := range []prometheus.Collector{m.last, m.size, m.every, m.empty, m.failures} {
		if err := r.Register(c); err != nil {
			return fmt.Errorf("backup metrics: %w", err)
		}
	}
	return nil
}

// countingReader counts the bytes that are read through it.
type countingReader struct {
	in io.Reader
	n  int64
}

// Read implements io.Reader.
func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.in.Read(p)
	c.n += int64(n)
	return n, err
}
