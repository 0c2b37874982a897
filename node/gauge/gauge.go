// Package gauge creates metrics that are computed during a scrape. It imports no other
// package of this module.
package gauge

import "github.com/prometheus/client_golang/prometheus"

// Desc describes the metric keysteward_NAME.
func Desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("keysteward_"+name, help, labels, nil)
}

// Tell emits the value of a gauge. The label values must be in the order of the description's
// labels.
type Tell func(d *prometheus.Desc, value float64, labels ...string)

// To returns a [Tell] that emits to a collector's channel. It panics if the labels do not match the
// description.
func To(ch chan<- prometheus.Metric) Tell {
	return func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
}

// OneIf returns 1 for true and 0 for false.
func OneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
