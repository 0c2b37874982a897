package validators

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/gauge"
)

var (
	descPodResults = gauge.Desc("pool_pod_results_total",
		"Blocks, sync duties and votes of a pod of a shared pool. Only the leader reports this.",
		"pool", "pod_namespace", "pod_name", "result")
	descPodFault = gauge.Desc("pool_pod_fault", "1 for each fault of a pod of a shared pool. "+
		"Only the leader reports this.",
		"pool", "pod_namespace", "pod_name", "fault")
)

func podResultsOf(r *shares.Results) *wire.PodResults {
	if r == nil {
		return nil
	}
	return &wire.PodResults{
		Since:        r.Since.UTC(),
		Faults:       r.Faults(),
		GoesLast:     r.GoesLast,
		BlocksDue:    r.BlocksDue,
		BlocksAsked:  r.BlocksAsked,
		BlocksSigned: r.BlocksSigned,
		BlocksLanded: r.BlocksLanded,
		SyncDue:      r.SyncDue,
		SyncAsked:    r.SyncAsked,
		KeysInUse:    r.KeysInUse,
		KeysUnused:   r.KeysUnused,
		SoleKeys:     r.SoleKeys,
		Votes:        r.Votes.All,
		WrongHead:    r.Votes.WrongHead,
		WrongTarget:  r.Votes.WrongTarget,
	}
}

func collectPodResults(ch chan<- prometheus.Metric, view *fsm.View, c shares.Coverage) {
	// Two pods that joined below feature level 6 can have one name, and a repeated series would
	// fail the whole scrape.
	byName := make(map[[2]string]*shares.Results)
	for m := range view.PoolPods(view.Pool(c.Pool).GetId()) {
		if r := c.ResultsOf(m.GetPod()); r != nil {
			byName[[2]string{m.GetPod().GetNamespace(), m.GetPod().GetName()}] = r
		}
	}
	for name, r := range byName {
		for result, n := range map[string]int64{
			"block-due":    r.BlocksDue,
			"block-asked":  r.BlocksAsked,
			"block-signed": r.BlocksSigned,
			"block-landed": r.BlocksLanded,
			"sync-due":     r.SyncDue,
			"sync-asked":   r.SyncAsked,
			"vote":         r.Votes.All,
			"wrong-head":   r.Votes.WrongHead,
			"wrong-target": r.Votes.WrongTarget,
		} {
			ch <- prometheus.MustNewConstMetric(descPodResults, prometheus.CounterValue, float64(n),
				c.Pool, name[0], name[1], result)
		}
		for _, fault := range r.Faults() {
			gauge.To(ch)(descPodFault, 1, c.Pool, name[0], name[1], fault)
		}
	}
}
