package servertest

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/overview/facts"
)

const mainnetEpoch = 384 * time.Second

// withAttestingPod starts in epoch 100, in which a pod attests.
func (h *harness) withAttestingPod() (sign func(epoch uint64)) {
	keys := h.remoteKeys("web", "u1", 2)
	sign = func(epoch uint64) { h.signed(keys, epoch*32) }
	sign(100)
	reports := facts.NewReports(func() facts.Report {
		return facts.Report{ID: "node-a", Signer: true}
	}, inProcess(http.NotFound))
	h.change(func(c *api.Config) {
		c.Overview = overview.Config{
			Reports: reports,
			Genesis: time.Now().Add(-100 * mainnetEpoch),
			Epoch:   mainnetEpoch,
		}
	})
	h.collectReports()
	return sign
}

func (h *harness) regainLeader() { h.node.becomeFollower("node-b", "https://b.example:7400") }

func TestPodsAreNotBlamedForAnOutage(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		sign := h.withAttestingPod()
		h.node.becomeFollower("", "")
		h.advance(5*mainnetEpoch + time.Second)
		h.requireAttention("no-leader")

		h.regainLeader()
		require.Contains(h, h.requireAttention("duties-missed")[0].Action, "recovers without a restart")
		sign(105)
		h.advance(mainnetEpoch / 4)
		h.requireAttention("")
	})
}

func TestOutageTakesNoAdviceAway(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withAttestingPod()
		h.node.becomeFollower("", "")
		h.advance(4 * mainnetEpoch)
		h.regainLeader()
		h.advance(2 * mainnetEpoch)
		soon := h.requireAttention("duties-missed")[0]
		h.advance(mainnetEpoch + time.Second)
		later := h.requireAttention("duties-missed")[0]
		require.NotContains(h, later.Action, "no working leader")
		require.Contains(h, soon.Action, "For any other cause: "+later.Action, "the pod may have failed by itself")
		require.Equal(h, later.Command, soon.Command)
	})
}

func TestOutageDoesNotExcuseAnEarlierFailure(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withAttestingPod()
		h.advance(4 * mainnetEpoch)
		h.node.becomeFollower("", "")
		h.advance(mainnetEpoch)
		require.Contains(h, h.requireAttention("no-leader duties-missed")[1].Action, "validator client")
		h.regainLeader()
		require.NotContains(h, h.requireAttention("duties-missed")[0].Action, "no working leader")
	})
}

func TestPageBehindALoadBalancerOffersNoNodeAddress(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.HTTP.ForwardToLeader = true })
	page := h.pageWords("/ui/overview")
	require.Contains(t, page, "Reload to reach another node")
	require.NotContains(t, page, "Try another node")
}
