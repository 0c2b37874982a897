package servertest

import (
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

const mainnetEpoch = 384 * time.Second

// withAttestingPod starts in epoch 100, in which a pod attests. It returns the pod's keys, and the report of member b.
func (h *harness) withAttestingPod() (sign func(epoch uint64), ofB *atomic.Pointer[overview.Report]) {
	keys := h.remoteKeys("web", "u1", 2)
	sign = func(epoch uint64) { h.signed(keys, epoch*32) }
	sign(100)
	ofB = &atomic.Pointer[overview.Report]{}
	ofB.Store(&overview.Report{ID: "node-b"})
	others := inProcess(func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "b:7500" {
			_ = json.NewEncoder(w).Encode(ofB.Load())
		} else {
			http.NotFound(w, r)
		}
	})
	reports := overview.NewReports(func() overview.Report { return overview.Report{ID: "node-a", Signer: true} }, others)
	h.change(func(c *api.Config) {
		c.Overview = overview.Config{Reports: reports, Genesis: time.Now().Add(-100 * mainnetEpoch), Epoch: mainnetEpoch}
	})
	h.collectReports()
	return sign, ofB
}

func (h *harness) regainLeader() { h.node.follow("node-b", "https://b.example:7400") }

func TestPodsAreNotBlamedForAnOutage(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		sign, _ := h.withAttestingPod()
		h.node.follow("", "")
		h.pass(5*mainnetEpoch + time.Second)
		h.needs("no-leader")

		h.regainLeader()
		require.Contains(h, h.needs("duties-missed")[0].Action, "The cluster itself could not sign")
		sign(105)
		h.pass(mainnetEpoch / 4)
		h.needs("")
	})
}

func TestPodThatDoesNotRecoverFromAnOutageIsBlamed(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withAttestingPod()
		h.node.follow("", "")
		h.pass(4 * mainnetEpoch)
		h.regainLeader()
		h.pass(2 * mainnetEpoch)
		require.NotContains(h, h.needs("duties-missed")[0].Action, "validator client")
		h.pass(mainnetEpoch + time.Second)
		require.Contains(h, h.needs("duties-missed")[0].Action, "validator client")
	})
}

func TestOutageDoesNotExcuseAnEarlierFailure(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withAttestingPod()
		h.pass(4 * mainnetEpoch)
		h.node.follow("", "")
		h.pass(mainnetEpoch)
		require.Contains(h, h.needs("no-leader duties-missed")[1].Action, "validator client")
		h.regainLeader()
		require.Contains(h, h.needs("duties-missed")[0].Action, "validator client")
	})
}

func TestNodeLearnsOfAnOutageFromTheLeader(t *testing.T) {
	t.Parallel()
	for length, advice := range map[time.Duration]string{time.Minute: "validator client", 3 * mainnetEpoch: "The cluster itself"} {
		withFakeTime(t, func(h *harness) {
			_, ofB := h.withAttestingPod()
			h.pass(3*mainnetEpoch - time.Second)
			ofB.Store(&overview.Report{ID: "node-b", WithoutLeader: beacon.Span{From: time.Now().Add(-length), To: time.Now()}})
			h.pass(time.Minute)
			require.Contains(h, h.needs("duties-missed")[0].Action, advice)
		})
	}
}
