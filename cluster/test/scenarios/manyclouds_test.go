//go:build manyclouds

package scenarios

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

const (
	manyClouds  = 1000
	manyTime    = 20 * time.Minute
	manyWorkers = 16
	manySample  = 50 // one in 50 clouds is tested with kubectl
	manyPolling = time.Second
)

// TestThousandClouds instantiates and terminates 1,000 clouds in two Kubernetes clusters. It takes
// minutes, so it needs a build tag:
//
//	go test -tags integration,manyclouds -timeout 1h -run TestThousandClouds -v \
//		./cluster/test/scenarios
func TestThousandClouds(t *testing.T) {
	t.Parallel()
	d := newCloudTest(t)
	d.register()
	d.forMany(t, "created", func(cloud string) error { d.createCloud(cloud, "many", cloudClusters...); return nil })
	d.logMemory(t)

	began := time.Now()
	d.forMany(t, "instantiate accepted", d.acts(client.Instantiate))
	d.awaitMany(t, wire.CloudStateInstantiated, began)
	d.logMemory(t)
	for i := 0; i < manyClouds; i += manySample {
		all := d.kubeconfig(manyName(i), "")
		user := d.status(manyName(i)).CommonName
		for _, cluster := range cloudClusters {
			d.requireLogsIn(all, manyName(i), user, "--context", "many@"+cluster)
		}
	}
	for i, cluster := range cloudClusters {
		for _, r := range requestsIn(t, d.kubernetes[i]) {
			require.True(t, hasCertificate(r), "%s in %s has no certificate", r.Name, cluster)
		}
	}

	began = time.Now()
	d.forMany(t, "terminate accepted", d.acts(client.Terminate))
	d.awaitMany(t, wire.CloudStateTerminated, began)
	d.logMemory(t)
	for i, k := range d.kubernetes {
		require.Empty(t, ownObjectsIn(t, k), cloudClusters[i])
	}
}

func manyName(i int) string { return fmt.Sprintf("many-%04d", i) }

// logMemory logs the memory of the leader, which can change on a busy machine.
func (d *cloudTest) logMemory(t *testing.T) {
	t.Helper()
	leader := d.awaitLeader(d.t)
	t.Logf("leader %s: %d MiB", nodeName(leader), residentMemory(t, d.PID(leader))>>10)
}

func (d *cloudTest) acts(action client.CloudAction) func(cloud string) error {
	return func(cloud string) error {
		_, err := d.client.Act(d.t.Context(), cloudProject, cloud, action)
		return err
	}
}

// forMany calls do for all clouds, from manyWorkers goroutines.
func (d *cloudTest) forMany(t *testing.T, what string, do func(cloud string) error) {
	t.Helper()
	began := time.Now()
	next := make(chan int)
	var running sync.WaitGroup
	for range manyWorkers {
		running.Go(func() {
			for i := range next {
				if err := do(manyName(i)); err != nil {
					t.Errorf("%s: %v", manyName(i), err)
				}
			}
		})
	}
	for i := range manyClouds {
		next <- i
	}
	close(next)
	running.Wait()
	require.False(t, t.Failed())
	t.Logf("%s: %d in %v", what, manyClouds, time.Since(began).Round(time.Millisecond))
}

// awaitMany waits until all clouds are in a state, and logs the progress every 10 s.
func (d *cloudTest) awaitMany(t *testing.T, state wire.CloudState, began time.Time) {
	t.Helper()
	logged := time.Now()
	require.Eventually(t, func() bool {
		list, err := d.client.LogicalClouds(cloudProject).List(t.Context())
		if err != nil {
			return false
		}
		done := 0
		for _, cloud := range list {
			if cloud.Status.State == state {
				done++
			}
		}
		if time.Since(logged) > 10*time.Second || done == manyClouds {
			logged = time.Now()
			t.Logf("%s: %d after %v", state, done, time.Since(began).Round(time.Millisecond))
		}
		return done == manyClouds
	}, manyTime, manyPolling)
}
