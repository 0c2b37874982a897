package pki

import (
	"crypto/x509"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/gauge"
)

var (
	descNotAfter = prometheus.NewDesc("keysteward_tls_certificate_expiry_timestamp_seconds",
		"Unix time at which a certificate in use expires. The label 'kind' is 'own' or 'authority'.",
		[]string{"port", "kind", "subject", "serial"}, nil)
	descUsable = prometheus.NewDesc("keysteward_tls_certificates_valid",
		"1 while the certificates of the port are valid by this machine's clock.", []string{"port"}, nil)
	descFailing = prometheus.NewDesc("keysteward_tls_reload_failing",
		"1 while new certificate files are invalid and the previous ones stay in use.", []string{"port"}, nil)
	descReloads = prometheus.NewDesc("keysteward_tls_reloads_total",
		"Certificate replacements since the node started.", []string{"port"}, nil)
)

// Describe implements prometheus.Collector.
func (*Source) Describe(chan<- *prometheus.Desc) {
	// Sending no descriptions makes this an unchecked collector, so that the Sources of several
	// ports can be registered in the same registry.
}

// Collect implements prometheus.Collector.
func (s *Source) Collect(ch chan<- prometheus.Metric) {
	m := s.current.Load()
	s.mu.Lock()
	failing := s.failure != nil
	reloads := s.reloads
	s.mu.Unlock()
	_, usable := s.State()
	emit := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, append([]string{s.cfg.Port}, labels...)...)
	}
	// A bundle can contain a certificate twice, but a metric must be emitted only once.
	emitted := make(map[string]bool)
	for kind, list := range map[string][]*x509.Certificate{"own": m.chain, "authority": m.authorities} {
		for _, c := range list {
			if id := kind + string(c.Raw); !emitted[id] {
				emitted[id] = true
				emit(descNotAfter, float64(c.NotAfter.Unix()), kind, c.Subject.String(), c.SerialNumber.Text(16))
			}
		}
	}
	emit(descUsable, gauge.OneIf(usable))
	emit(descFailing, gauge.OneIf(failing))
	ch <- prometheus.MustNewConstMetric(descReloads, prometheus.CounterValue, float64(reloads), s.cfg.Port)
}
