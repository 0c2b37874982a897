//go:build e2e

package e2e

import (
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/node/sleep"
)

// poolKeys is so small that shares are often empty, and at least two of five are. Such a pod must
// borrow a key to become ready.
const poolKeys = 3

// TestSharedPoolAttestsInEveryEpoch installs the validators' chart. Whatever happens to its pods,
// every key must attest in every epoch.
func TestSharedPoolAttestsInEveryEpoch(t *testing.T) { //nolint:paralleltest // there is one Kubernetes
	s := openKubeCluster(t)
	s.clear(t)
	defer func() {
		if t.Failed() {
			s.logState(t)
			t.Log(s.kubectl(t, "logs", "-n", validators, "-l",
				"app.kubernetes.io/instance=shared", "--all-containers", "--prefix"))
		}
	}()
	install(t, s)
	s.kubectl(t, "cordon", "node-2") // no members there
	s.run(t, "bin/tools/helm", "upgrade", "keysteward", "cluster/deploy/chart", "-n", system, "--reuse-values",
		"--set", "signer.enabled=true,pods={validators/validator=100:remote:pool=shared}", "--set-json", fmt.Sprintf(
			`extraArgs=["--genesis-time=%d",`+
				`"--genesis-validators-root=%s","--seconds-per-slot=%d","--slots-per-epoch=%d"]`,
			s.beacon.GenesisTime, s.beacon.GenesisValidatorsRoot, s.beacon.SecondsPerSlot, s.beacon.SlotsPerEpoch))
	s.awaitAll(t, system, "keysteward")
	s.kubectl(t, "uncordon", "node-2")
	b := s.startBeacon(t, poolKeys)
	s.sharePool(t, 1)
	helm := func(values string) {
		s.run(t, "bin/tools/helm", "upgrade", "--install", "shared",
			"cluster/deploy/validators/chart", "-n", validators, "--force-conflicts",
			"-f", "cluster/deploy/e2e/testdata/shared.yaml", "--set", "beaconNode="+b.url+","+values)
	}
	helm("replicas=2")
	await(t, commandTime, "all keys and both pods attest", func(c *assert.CollectT) {
		require.Equal(c, poolKeys, b.attested(b.epoch()))
		require.Len(c, b.podsThatAttestedBy(time.Now()), 2)
	})
	b.checked = b.epoch()
	step := func(name string, count int) (pods []string) {
		s.kubectl(t, "rollout", "status", "deployment/shared", "-n", validators, "--timeout=110s")
		ready := time.Now()
		pods = s.awaitPods(t, name, count)
		b.requireAllAttested(t, name)
		require.Subset(t, b.podsThatAttestedBy(ready), pods, "%s: a pod is ready only after it has attested", name)
		return pods
	}
	for _, replicas := range []int{5, 3} {
		s.kubectl(t, "scale", "deployment/shared", "-n", validators, fmt.Sprint("--replicas=", replicas))
		step(fmt.Sprint("scale to ", replicas), replicas)
	}
	helm("replicas=3,extraArgs={updated}")
	working := step("rolling update", 3)

	helm("replicas=3,client=broken")
	await(t, time.Minute, "the broken client has a key", func(c *assert.CollectT) {
		require.True(c, b.brokenHasKey.Load())
	})
	// The update must also stay stopped after its pod has failed, which happens at the end of the
	// fourth epoch after this one.
	b.awaitEpoch(t, b.epoch()+6)
	deployment, err := read[appsv1.Deployment](t.Context(), s, "get", "deployment/shared", "-n", validators)
	require.NoError(t, err)
	require.Equal(t, []int32{1, 3},
		[]int32{deployment.Status.UpdatedReplicas, deployment.Status.ReadyReplicas}, "updated and ready")
	helm("replicas=3,extraArgs={updated}")
	require.Equal(t, working, step("update to a client that cannot sign", 3), "no working pod was replaced")

	s.sharePool(t, 2)
	b.awaitEpoch(t, b.epoch()+2)
	nodes := s.kubectl(t, "get", "pods", "-n", validators, "-o", "jsonpath={.items[*].spec.nodeName}")
	require.Subset(t, strings.Fields(nodes), []string{"node-1", "node-2"})
	s.run(t, "scripts/node", "off", s.dir, "2")
	b.awaitEpoch(t, b.epoch()+2)
	b.requireAllAttested(t, "a Kubernetes node loses power")
	s.run(t, "scripts/node", "up", s.dir)
	s.kubectl(t, "delete", "pods", "--all", "-n", validators, "--grace-period=1", "--wait=false")
}

// sharePool sets the copies of the pool, whose keys the cluster pays for.
func (s *kubeCluster) sharePool(t *testing.T, copies int) {
	t.Helper()
	spec := fmt.Sprintf(`{"namespaces":[%q],"payer":"cluster",`+
		`"withdrawalAddress":"0x000000000000000000000000000000000000dEaD",`+
		`"keystores":false,"shared":{"copies":%d,"keys":%d}}`, validators, copies, poolKeys)
	s.node(t, "node-1", "curl", "-sSL", "--fail-with-body", "--retry", "5", "--retry-all-errors",
		"--noproxy", "*", "-X", "PUT", "--json", spec,
		"--cacert", s.access("ca.crt"), "--cert", s.access("tls.crt"), "--key", s.access("tls.key"),
		"https://keysteward."+system+".svc.cluster.local:8200/v1/pools/shared")
}

// awaitPods waits until the former pods of the Deployment are deleted, and returns the names of the
// others.
func (s *kubeCluster) awaitPods(t *testing.T, what string, count int) (names []string) {
	t.Helper()
	await(t, time.Minute, what, func(c *assert.CollectT) {
		out, err := s.try(t.Context(), "", "bin/tools/kubectl", "get", "pods", "-n", validators, "-o",
			"jsonpath={.items[*].metadata.name}")
		require.NoError(c, err)
		names = strings.Fields(out)
		require.Len(c, names, count)
	})
	return names
}

// beacon gives the simulated clients their duties, and records what they have signed.
type beacon struct {
	duties.Chain

	url          string
	keys         int   // in the pool
	checked      int64 // epoch
	brokenHasKey atomic.Bool

	mu        sync.Mutex
	signed    map[int64]map[string]bool // keys by epoch
	firstSlot map[string]int64          // of each pod's attestations
}

func (s *kubeCluster) startBeacon(t *testing.T, keys int) *beacon {
	t.Helper()
	b := &beacon{Chain: s.beacon, keys: keys, signed: map[int64]map[string]bool{}, firstSlot: map[string]int64{}}
	mux := http.NewServeMux()
	mux.HandleFunc("/next-slot", func(w http.ResponseWriter, r *http.Request) {
		slot := b.Slot(time.Now()) + 1
		if sleep.For(r.Context(), time.Until(b.Start(slot))) == nil {
			fmt.Fprintf(w, "%d %s", slot, b.Attestation(slot, 0))
		}
	})
	mux.HandleFunc("/broken-has-key", func(http.ResponseWriter, *http.Request) { b.brokenHasKey.Store(true) })
	mux.HandleFunc("/signed/{pod}/{slot}/{key}", func(_ http.ResponseWriter, r *http.Request) {
		slot, _ := strconv.ParseInt(r.PathValue("slot"), 10, 64)
		b.mu.Lock()
		defer b.mu.Unlock()
		epoch := slot / b.SlotsPerEpoch
		if b.signed[epoch] == nil {
			b.signed[epoch] = map[string]bool{}
		}
		b.signed[epoch][r.PathValue("key")] = true
		if _, known := b.firstSlot[r.PathValue("pod")]; !known {
			b.firstSlot[r.PathValue("pod")] = slot
		}
	})
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", s.host+":0")
	require.NoError(t, err)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	b.url = "http://" + listener.Addr().String()
	return b
}

func (b *beacon) epoch() int64 { return b.Slot(time.Now()) / b.SlotsPerEpoch }

func (b *beacon) attested(epoch int64) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.signed[epoch])
}

// podsThatAttestedBy returns the pods that have attested for the slot at the given time, or for an
// earlier one.
func (b *beacon) podsThatAttestedBy(moment time.Time) (pods []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for pod, slot := range b.firstSlot {
		if slot <= b.Slot(moment) {
			pods = append(pods, pod)
		}
	}
	return pods
}

func (b *beacon) awaitEpoch(t *testing.T, epoch int64) {
	t.Helper()
	require.NoError(t, sleep.For(t.Context(), time.Until(b.Start(epoch*b.SlotsPerEpoch))))
}

// requireAllAttested checks the epochs since its last call, up to the present one.
func (b *beacon) requireAllAttested(t *testing.T, step string) {
	t.Helper()
	last := b.epoch()
	first := b.checked + 1
	b.awaitEpoch(t, last+1)
	for b.checked < last {
		b.checked++
		// A pod's report of the epoch's last slot can arrive after the epoch has ended.
		require.EventuallyWithT(t, func(c *assert.CollectT) { require.Equal(c, b.keys, b.attested(b.checked)) },
			5*time.Second, tick, "%s: keys that attested in its epoch %d", step, b.checked-first+1)
	}
	t.Logf("%s: all %d keys attested in each of %d epochs", step, b.keys, last-first+1)
}
