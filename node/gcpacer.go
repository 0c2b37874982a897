package node

import (
	"os"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
)

const (
	// minGarbage is how many bytes of garbage accumulate before a collection.
	minGarbage       = 128 << 20
	defaultGCPercent = 100 // This is Go's default GOGC, in percent of the live heap.
	maxGCPercent     = 1600
)

// PaceGarbageCollection lets at least 128 MiB of garbage accumulate before a collection. Go would
// collect after 4 MiB, and a node with a small state would spend a fifth of its time collecting.
// GOMEMLIMIT still applies, and GOGC takes precedence.
//
// A fixed, higher GOGC would also help a small state, but would let a large heap grow to
// several times its size.
func PaceGarbageCollection() {
	if os.Getenv("GOGC") == "" {
		(&gcPacer{percent: defaultGCPercent}).adjust()
	}
}

// gcPacer adjusts GOGC to the size of the heap after each collection.
type gcPacer struct {
	percent int
	// The pacer runs as a finalizer. It is padded because Go may never finalize very small objects.
	_ [32]byte
}

func (p *gcPacer) adjust() {
	live := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	runtimemetrics.Read(live)
	if want := gcPercentFor(live[0].Value.Uint64()); want < p.percent*9/10 || want > p.percent*11/10 {
		p.percent = want
		debug.SetGCPercent(want)
	}
	next := &gcPacer{percent: p.percent}
	runtime.SetFinalizer(next, (*gcPacer).adjust)
}

// gcPercentFor returns GOGC for a live heap of this many bytes.
func gcPercentFor(live uint64) int {
	return int(min(max(defaultGCPercent, minGarbage*100/max(live, 1)), maxGCPercent))
}
