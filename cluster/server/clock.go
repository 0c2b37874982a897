package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node"
)

// clockNote returns the /readyz line that says whether this node's clock agrees with the cluster. The line does not affect
// readiness, because a node with a wrong clock still works.
func (c *components) clockNote() node.Check {
	clock := c.node.WallClock()
	err := clock.Outvoted()
	if err == nil && c.signer != nil { // The signer follows the median even if the comparison is undecided.
		err = c.signer.CheckClock()
	}
	switch {
	case err != nil:
		return node.Check{Name: "clock", Detail: err.Error()}
	case !clock.Decided():
		return node.Check{Name: "clock", OK: true, Detail: "neither confirmed nor outvoted by other members"}
	}
	return node.Check{Name: "clock", OK: true, Detail: "agrees with the cluster"}
}

func (c *components) clockMetric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keysteward_clock_offset_seconds", Help: "How far this node's wall clock is ahead of the time on which the voters agree.",
	}, func() float64 { return c.node.WallClock().Offset().Seconds() })
}
