package duty

import (
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
)

func heapBytes() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// BenchmarkLedger lets 100,000 keys on 100 pods attest. An operation is one epoch.
func BenchmarkLedger(b *testing.B) {
	const pods = 100
	const keys = 100_000
	w := newWorld(b, keys)
	w.signedBy = nil
	var observing, reading time.Duration
	entries := 0
	w.Observe = func(data []byte, results []fsm.Result, before, after *fsm.View) {
		began := time.Now()
		w.ledger.Observe(data, results, before, after)
		observing += time.Since(began)
		began = time.Now()
		w.ledger.Drain(w.now)
		reading += time.Since(began)
		entries++
	}
	for i := range pods {
		w.start(fmt.Sprint("pod-", i), strconv.Itoa(i), keys/pods)
	}
	w.run(4)
	observing = 0
	reading = 0
	entries = 0
	for b.Loop() {
		w.run(1)
	}
	require.Equal(b, "#>", picture(w.row("pod-7", w.epoch()-1)))
	b.ReportMetric(float64(observing)/float64(entries), "waited-ns/entry")
	b.ReportMetric(float64(reading.Milliseconds())/float64(b.N), "background-ms/op")
	with := heapBytes()
	w.ledger = nil
	b.ReportMetric((with-heapBytes())/1e6, "MB")
	runtime.KeepAlive(w)
}
