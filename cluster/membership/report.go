package membership

import (
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node"
)

// Report is the readiness check for membership. It says why this node is not part of a working
// cluster. It is safe for concurrent use.
type Report struct {
	mu      sync.Mutex
	checked bool
	reason  string
	// divergence lists the hash of each member's replicated state. It is set only if the states
	// have diverged and no majority of the members agrees on one hash.
	divergence string
	// comparedIndex is the newest log index at which a majority of the members was found to have
	// the same state hash. This node compares the hashes only while it is the leader.
	comparedIndex atomic.Uint64
}

// Metrics returns a collector for the log index up to which the members' states were compared.
func (r *Report) Metrics() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keysteward_compared_index",
		Help: "Raft index below which a majority of members had the same state, as of the last comparison that " +
			"this node made as leader.",
	}, func() float64 { return float64(r.comparedIndex.Load()) })
}

// Check returns the readiness check named "cluster".
func (r *Report) Check() node.Check {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := node.Check{Name: "cluster", Detail: r.reason, OK: r.checked && r.reason == "" && r.divergence == ""}
	switch {
	case r.reason == "" && r.divergence != "":
		c.Detail = r.divergence
	case !r.checked:
		c.Detail = "searching for other members"
	case c.OK:
		c.Detail = "member of a working cluster"
	}
	return c
}

func (r *Report) setReason(reason string) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	changed = reason != r.reason
	r.checked = true
	r.reason = reason
	return changed
}

// setDivergence records how the members' states differ. An empty detail means that they do not
// differ.
func (r *Report) setDivergence(detail string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.divergence = detail
}

func (r *Report) currentReason() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.reason
}
