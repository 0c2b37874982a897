package servertest

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

func withLeases(c *api.Config) {
	c.Validators.Witness = validators.WitnessKubernetes
	c.Validators.LeaseDuration = 5 * time.Minute
	c.Validators.RestAfterProof = time.Minute
}

func (h *harness) lease(pod, more string) *responseRecorder {
	return h.do(access.RoleOperator, http.MethodPost, "/v1/allocations/default/"+pod+"/lease?"+more, "")
}

func TestLeaseBeginsRenewsAndExpires(t *testing.T) {
	t.Parallel()
	h := seeded(t, withLeases)
	a := h.assignKeys("web-0", "uid-1", 1)
	status := func() wire.Allocation {
		return read[wire.PodStatus](t, h.get("/v1/allocations/default/web-0")).Allocation
	}
	require.Zero(t, status().LeaseEndsInMs)
	for i, more := range []string{
		"podUid=uid-1", "podUid=uid-1&begin=true&fence=" + formatInt(a.Fence), "podUid=uid-1",
	} {
		w := h.lease("web-0", more)
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		require.Equal(t, wire.Lease{ClusterID: a.ClusterID, DurationMs: 300_000, Fence: a.Fence, Begun: i > 0},
			read[wire.Lease](t, w), "without begin=true no lease begins")
	}
	h.node.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 60_000}))
	require.Equal(t, int64(240_000), status().LeaseEndsInMs)

	requireProblem(t, h.lease("web-0", ""), 400, problem.InvalidField, "podUid")
	requireProblem(t, h.lease("web-0", "podUid=uid-1&fence=0"), 400, problem.InvalidField, "fence")
	requireProblem(t, h.lease("web-0", "podUid=uid-1&fence=x"), 400, problem.InvalidField, "fence")
	requireProblem(t, h.lease("web-0", "podUid=uid-2"), 409, problem.NotTheHolder, "")
	requireProblem(t, h.lease("web-1", "podUid=uid-1"), 409, problem.NotTheHolder, "")
	requireProblem(t, h.lease("web-0", "podUid=uid-1&fence="+formatInt(a.Fence+1)), 409, problem.NotTheHolder, "")

	require.Equal(t, http.StatusNoContent, h.release("default", "web-0", a.Fence, "").Code)
	requireProblem(t, h.lease("web-0", "podUid=uid-1"), 409, problem.NotTheHolder, "")
	require.Equal(t, wire.Rest{Code: "released", Detail: "by the-operator", EndedBy: []string{
		"proof from Kubernetes that all its containers terminated, after the pod is deleted",
		"expiry of its lease, in 4m0s of cluster time",
		"keysteward release --confirm-stopped --namespace default --pod web-0 --pod-uid uid-1",
	}}, status().Rest)
	for range 4 {
		h.node.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 60_000}))
	}
	require.Equal(t, wire.ProofKind("lease_expired"), status().Proof.Kind)
	require.Zero(t, status().LeaseEndsInMs)
	require.Equal(t, []string{"another 1m0s of cluster time"}, status().Rest.EndedBy)
}

func TestLeasesAreOffByDefault(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.assignKeys("web-0", "uid-1", 1)
	requireProblem(t, h.lease("web-0", "podUid=uid-1"), 409, problem.LeasesOff, "")
}

// The quarantine is shown with its reason and what would end it.
func TestQuarantineOfDeletedPod(t *testing.T) {
	t.Parallel()
	h := seeded(t, withLeases)
	a := h.assignKeys("web-0", "uid-1", 1)
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObservePods{
		KubernetesUid: "k", Pods: []*fsmpb.PodObservation{{
			Pod:     &fsmpb.Pod{Namespace: "default", Name: "web-0", Uid: "uid-1"},
			Fence:   uint64(a.Fence),
			Node:    "m1",
			NodeUid: "m1-uid",
			Kind:    fsmpb.PodObservation_KIND_GONE,
			Code:    "pod-gone",
			Detail:  "it vanished",
		}},
	}))
	got := read[wire.PodStatus](t, h.get("/v1/allocations/default/web-0")).Allocation
	require.Equal(t, "m1", got.Node)
	require.Equal(t, "pod-gone", got.Rest.Code)
	require.Len(t, got.Rest.EndedBy, 2)
	require.Contains(t, got.Rest.EndedBy[0], "out-of-service on Kubernetes node m1")
	require.Contains(t, got.RestsUntil, got.Rest.EndedBy[0]+", or keysteward release")
}

// A pod that is being deleted on an unreachable node holds its keys, with the reason.
func TestQuarantineOfAHolderOnAnUnreachableNode(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	a := h.assignKeys("web-0", "uid-1", 1)
	see := func(code, detail string) wire.Allocation {
		h.node.Must(fsmpb.NewCommand(&fsmpb.ObservePods{
			KubernetesUid: "k", Pods: []*fsmpb.PodObservation{{
				Pod:     &fsmpb.Pod{Namespace: "default", Name: "web-0", Uid: "uid-1"},
				Fence:   uint64(a.Fence),
				Node:    "m1",
				NodeUid: "m1-uid",
				Kind:    fsmpb.PodObservation_KIND_SEEN,
				Code:    code,
				Detail:  detail,
			}},
		}))
		return read[wire.PodStatus](t, h.get("/v1/allocations/default/web-0")).Allocation
	}
	got := see("node-unreachable", "m1 is not ready")
	require.Equal(t, wire.AllocationStateHeld, got.State)
	require.Zero(t, got.Rest)
	require.Equal(t, wire.Rest{Code: "node-unreachable", Detail: "m1 is not ready", EndedBy: []string{
		"recovery of the Kubernetes node, which then stops the pod",
		"the taint node.kubernetes.io/out-of-service on Kubernetes node m1, after it is switched off",
		"keysteward release --confirm-stopped --namespace default --pod web-0 --pod-uid uid-1",
	}}, got.Holder)
	require.Zero(t, see("", "").Holder)
}

func TestAllocationHasWatermarks(t *testing.T) {
	t.Parallel()
	genesis := time.Unix(0, 0) // like the clock of the tests
	chain := &validators.Chain{
		GenesisTime:           genesis,
		GenesisValidatorsRoot: [32]byte{1},
		SecondsPerSlot:        12,
		SlotsPerEpoch:         32,
	}
	h := seeded(t, withLeases, func(c *api.Config) { c.Validators.Chain = chain })
	ask := func(uid string) *responseRecorder {
		return h.post(wire.AllocationRequest{
			Namespace: "default", Pod: "web-0", PodUID: uid, Keys: 2, SlashingProtection: true,
		}, "")
	}
	h.assignKeys("web-0", "uid-1", 2)
	first := read[wire.Allocation](t, ask("uid-1"))
	require.Equal(t, wire.SlashingProtection{
		GenesisValidatorsRoot: fmt.Sprintf("0x%x", chain.GenesisValidatorsRoot[:]),
		SecondsPerSlot:        12,
		SlotsPerEpoch:         32,
	},
		first.SlashingProtection, "no earlier holder")
	require.Equal(t, http.StatusAccepted, ask("uid-2").Code)
	h.release("default", "web-0", first.Fence, "&podUid=uid-1&confirmStopped=true")
	w := ask("uid-2")
	require.Equal(t, http.StatusOK, w.Code, "with watermarks it needs no wait after the proof: %s", w.Body)
	again := read[wire.Allocation](t, w)
	require.Equal(t, first.Keys, again.Keys)
	proven := time.UnixMilli(h.node.View().Key(unhex(t, first.Keys[0])).GetProvenWallMs())
	require.Equal(t, proven.Unix()/12+2, again.SlashingProtection.Slot)

	requireProblem(t,
		seeded(t).post(wire.AllocationRequest{
			Namespace: "default", Pod: "web-0", PodUID: "u", Keys: 1, SlashingProtection: true,
		}, ""),
		409, problem.NoWatermarks, "")
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }

func unhex(t *testing.T, text string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.TrimPrefix(text, "0x"))
	require.NoError(t, err)
	return b
}

// While Kubernetes is unreachable, a pod can renew its lease and nothing else. A new leader has
// never reviewed its token.
func TestLeaseWhileKubernetesIsUnreachable(t *testing.T) {
	t.Parallel()
	web := podtoken.Pod{Namespace: "default", Name: "web-0", UID: "uid-1"}
	h := seeded(t, withLeases, withPods(map[string]podtoken.Pod{"web-away": web, "unreviewed-away": web}))
	h.assignKeys("web-0", "uid-1", 1)
	as := func(name, method, path string) *responseRecorder {
		return h.do("", method, path, "", withBearer(podToken(name)))
	}
	const lease = "/v1/allocations/default/web-0/lease"
	require.Equal(t, http.StatusOK, as("web-away", http.MethodPost, lease).Code)
	require.Equal(t, http.StatusOK, as("unreviewed-away", http.MethodPost, lease).Code)
	requireProblem(t, as("stranger-away", http.MethodPost, lease), 503, problem.KubernetesUnavailable, "")
	requireProblem(t, as("web-away", http.MethodGet, "/v1/allocations/default/web-0"), 503,
		problem.KubernetesUnavailable, "")
	requireProblem(t, as("web-away", http.MethodDelete, "/v1/allocations/default/web-0?fence=1"),
		503, problem.KubernetesUnavailable, "")
}
