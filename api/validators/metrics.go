package validators

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/gauge"
)

var (
	descKeys     = gauge.Desc("keys", "Keys by state.", "state")
	descDeposits = gauge.Desc("deposits", "Deposits by state.", "state")
	descWaiting  = gauge.Desc("deposits_waiting", "1 while deposits wait, by reason.", "reason")
	descSpares   = gauge.Desc("spare_keys",
		"Spare keys: free, with a pending deposit (on-their-way), planned, and the wanted total.",
		"state")
	descToday     = gauge.Desc("deposits_signed_today", "Deposits signed within the last 24 hours of cluster time.")
	descAllocated = gauge.Desc("allocations", "Allocations by state: held, or quarantined (resting).", "state")
	descPoolKeys  = gauge.Desc("pool_keys", "Keys by pool and state, if there are named pools.", "pool", "state")
	descPoolPods  = gauge.Desc("pool_pods", "Pods of a shared pool: ready, failed, leaving or silent.", "pool", "state")
	descUnserved  = gauge.Desc("pool_unserved_keys",
		"Keys of a shared pool that no working pod serves. Only the leader reports this.", "pool")
	descLacking = gauge.Desc("pool_keys_lacking_copies",
		"Keys of a shared pool that too few working pods serve. Only the leader reports this.", "pool")
	descOneGroup = gauge.Desc("pool_keys_in_one_group",
		"Keys of a shared pool whose working pods are all in the same group. Only the leader reports this.", "pool")
	descExits = gauge.Desc("pool_exits_today",
		"Validators whose exit was signed or requested within 24 hours of cluster time.", "pool")
	descAwaited  = gauge.Desc("exits_awaited", "Submitted exits that the beacon chain does not show yet.")
	descRequests = gauge.Desc("requests_waiting", "Pods waiting for keys.")
	descOldest   = gauge.Desc("oldest_request_age_seconds",
		"Age of the oldest pending request by this machine's clock; 0 if there is none.")
)

// keyCollector reads the state at each scrape.
type keyCollector struct {
	state  func() *fsm.View
	pools  *poolCounts
	shares *shares.Shares

	mu     sync.Mutex
	cached allocationCounts
}

// Describe implements prometheus.Collector.
func (*keyCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		descKeys, descDeposits, descWaiting, descSpares, descToday, descAllocated, descRequests, descOldest,
		descPoolKeys, descPoolPods, descUnserved, descLacking, descOneGroup, descExits, descAwaited,
		descPodResults, descPodFault,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *keyCollector) Collect(ch chan<- prometheus.Metric) {
	send := gauge.To(ch)
	view := c.state()
	for state, n := range keyCounts(view.Meta()) {
		send(descKeys, float64(n), state)
	}
	for state, n := range depositCounts(view.Meta()) {
		send(descDeposits, float64(n), state)
	}
	if code := view.DepositStatus().GetCode(); code != "" {
		send(descWaiting, 1, code)
	}
	spares := view.Spares()
	for state, n := range map[string]int{
		"wanted": spares.Wanted, "free": spares.Free, "on-their-way": spares.OnTheirWay, "planned": spares.Planned,
	} {
		send(descSpares, float64(n), state)
	}
	send(descToday, float64(PaceOf(view).SignedToday))
	send(descExits, float64(view.ExitsToday(0)), fsm.DefaultPool)
	for pool := range view.Pools() {
		send(descExits, float64(view.ExitsToday(pool.GetId())), pool.GetName())
	}
	send(descAwaited, awaitedExits(view))
	allocations := c.count(view, time.Now())
	send(descAllocated, float64(allocations.held), "held")
	send(descAllocated, float64(allocations.quarantined), "resting")
	send(descRequests, float64(allocations.waiting))
	send(descOldest, allocations.oldestRequestAge(time.Now()))
	for pool, counts := range c.pools.current(view) {
		for state, n := range counts {
			send(descPoolKeys, float64(n), view.PoolName(pool), state)
		}
	}
	pods := map[[2]string]float64{}
	for m := range view.AllPoolPods() {
		pods[[2]string{view.PoolName(m.GetPool()), fsm.PoolPodState(m)}]++
	}
	for labels, n := range pods {
		send(descPoolPods, n, labels[:]...)
	}
	for _, pool := range c.shares.Coverage() {
		send(descUnserved, float64(pool.Unserved), pool.Pool)
		send(descLacking, float64(pool.Lacking), pool.Pool)
		send(descOneGroup, float64(pool.OneGroup), pool.Pool)
		collectPodResults(ch, view, pool)
	}
}

// allocationCounts has the counts that can be computed only by scanning the state.
type allocationCounts struct {
	held, quarantined, waiting int
	// oldest is when the oldest request began, or zero if there is none.
	oldest time.Time
	at     time.Time
	took   time.Duration
}

// scanReuseFactor limits the time spent on scanning the state: if a scan took d, its result is
// cached for scanReuseFactor * d. With a million pods, a scan takes a noticeable fraction of a
// second, so frequent scrapes must not repeat it.
const scanReuseFactor = 50

func (c *keyCollector) count(view *fsm.View, now time.Time) allocationCounts {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.cached.at) < scanReuseFactor*c.cached.took {
		return c.cached
	}
	n := allocationCounts{at: now}
	for a := range view.Allocations() {
		if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD {
			n.held++
		} else {
			n.quarantined++
		}
	}
	for r := range view.Requests() {
		n.waiting++
		if since := time.UnixMilli(r.GetSinceWallMs()); n.oldest.IsZero() || since.Before(n.oldest) {
			n.oldest = since
		}
	}
	n.took = time.Since(now)
	c.cached = n
	return n
}

// oldestRequestAge returns the age of the oldest request in seconds.
func (n allocationCounts) oldestRequestAge(now time.Time) float64 {
	if n.oldest.IsZero() {
		return 0
	}
	return max(0, now.Sub(n.oldest).Seconds())
}

func awaitedExits(view *fsm.View) (n float64) {
	for range view.AwaitedExits() {
		n++
	}
	return n
}
