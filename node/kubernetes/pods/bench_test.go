//go:build integration

package pods

import (
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"

	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

// BenchmarkProof watches 5,000 pods that hold one key each, terminates 1,000 of them as fast as a
// real API server allows, and measures the time from the kubelet's last status update until the
// proof is in the state.
func BenchmarkProof(b *testing.B) {
	const (
		pods    = 5000
		ends    = 1000
		workers = 16
	)
	cluster := kubetest.Start(b)
	s := newState(b, pods)
	k := newKube(b, cluster)
	all := make([]*core.Pod, pods)
	inParallel(workers, pods, func(i int) { all[i] = k.run("bench", fmt.Sprintf("validator-%d", i)) })
	for _, pod := range all {
		s.allocate(pod, 1)
	}
	before := live()
	w := s.watch(cluster.Admin)
	_, _ = s.lead(w)
	awaitSynced(b, w)
	eventually(b, func() bool { return s.allocation(all[pods-1]).GetNode() != "" }, "all should be seen")
	kept := float64(live()-before) / pods // including connections
	for b.Loop() {
		took := make([]time.Duration, ends)
		began := time.Now()
		inParallel(workers, ends, func(i int) {
			pod := all[i]
			k.remove(pod, 30)
			k.report(stopped(k.get(pod)))
			reported := time.Now()
			for s.allocation(pod).GetProof() == nil {
				if time.Since(reported) > patience {
					b.Error("no proof")
					return
				}
				runtime.Gosched()
				<-time.After(time.Millisecond)
			}
			took[i] = time.Since(reported)
		})
		slices.Sort(took)
		b.ReportMetric(kept, "B/pod")
		b.ReportMetric(float64(ends)/time.Since(began).Seconds(), "ends/s")
		b.ReportMetric(float64(took[ends/2].Microseconds())/1000, "p50-ms")
		b.ReportMetric(float64(took[ends*99/100].Microseconds())/1000, "p99-ms")
	}
	require.NoError(b, s.View().Check())
}

func inParallel(workers, n int, do func(int)) {
	var running sync.WaitGroup
	next := make(chan int)
	for range workers {
		running.Go(func() {
			for i := range next {
				do(i)
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	running.Wait()
}
