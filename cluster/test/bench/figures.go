package main

import (
	"slices"
	"time"
)

// rate returns a figure of operations per second, with percentiles of their latency.
func rate(name, unit string, latencies []time.Duration, elapsed time.Duration) figure {
	return figure{
		Name: name, Unit: unit, Value: float64(len(latencies)) / elapsed.Seconds(),
		P50ms: quantile(latencies, 0.5), P99ms: quantile(latencies, 0.99), Runs: len(latencies),
	}
}

// median returns the median of some runs, in seconds.
func median(name string, runs []time.Duration) figure {
	return figure{Name: name, Unit: "s", Value: quantile(runs, 0.5) / 1000, Runs: len(runs)}
}

// latency returns the median and the 99th percentile, in milliseconds.
func latency(name string, runs []time.Duration) figure {
	p50 := quantile(runs, 0.5)
	return figure{Name: name, Unit: "ms", Value: p50, P50ms: p50, P99ms: quantile(runs, 0.99), Runs: len(runs)}
}

// extreme returns the fastest (q = 0) or slowest (q = 1) run, in seconds.
func extreme(name string, runs []time.Duration, q float64) figure {
	return figure{Name: name, Unit: "s", Value: quantile(runs, q) / 1000, Runs: len(runs)}
}

// quantile returns milliseconds; 0 without values.
func quantile(values []time.Duration, q float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return float64(sorted[int(q*float64(len(sorted)-1))].Microseconds()) / 1000
}
