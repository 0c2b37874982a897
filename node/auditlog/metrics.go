package auditlog

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	written prometheus.Counter
	missed  prometheus.Counter
	errors  prometheus.Counter
}

func newMetrics() *metrics {
	count := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "keysteward", Subsystem: "audit_file", Name: name, Help: help,
		})
	}
	return &metrics{
		written: count("records_total", "Audit records that this process has written to the file."),
		missed: count("missed_records_total",
			"Audit records that the cluster dropped before they were written to the file."),
		errors: count("errors_total", "Failed attempts to write audit records to the file."),
	}
}

func (m *metrics) collectors(s *Shipper) []prometheus.Collector {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "keysteward", Subsystem: "audit_file", Name: name, Help: help,
		}, value)
	}
	return []prometheus.Collector{
		m.written, m.missed, m.errors,
		gauge("last_seq", "Sequence number of the last audit record in the file.", func() float64 {
			return float64(s.last.Load().Seq)
		}),
		gauge("lag_records", "Audit records that this node has applied but not written to the file.",
			func() float64 { return float64(s.Lag()) }),
		gauge("failing", "1 while audit records cannot be written to the file.", func() float64 {
			if s.failure.Load() != nil {
				return 1
			}
			return 0
		}),
	}
}
