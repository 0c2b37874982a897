package depositindex

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/gauge"
)

var (
	descIndexed  = gauge.Desc("deposit_events_next_block", "First block that is not in this node's deposit index.")
	descHead     = gauge.Desc("deposit_events_head_block", "Newest block known to this node's deposit index.")
	descEvents   = gauge.Desc("deposit_events_indexed", "Number of DepositEvents in this node's deposit index.")
	descComplete = gauge.Desc("deposit_events_complete",
		"1 if the deposit index has every DepositEvent up to the head.")
)

// Describe implements prometheus.Collector.
func (x *Index) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descIndexed, descHead, descEvents, descComplete} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (x *Index) Collect(ch chan<- prometheus.Metric) {
	s := x.Status()
	emit := gauge.To(ch)
	for d, value := range map[*prometheus.Desc]float64{
		descIndexed:  float64(s.NextBlock),
		descHead:     float64(s.Head),
		descEvents:   float64(s.Events),
		descComplete: gauge.OneIf(s.Complete),
	} {
		emit(d, value)
	}
}
