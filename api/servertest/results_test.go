package servertest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

func TestStalledWritesRaiseOneItem(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.status.ElectedID = "node-a"
		newest := h.node.Applied()
		overdue := map[string]string{node.CommitsCheck: "no entry for 6s"}
		own := map[string]string{}
		answers := map[string]facts.Report{
			"b:7500": {ID: "node-b", Applied: newest - 1, Failing: overdue}, "c:7500": {ID: "node-c", Applied: newest},
		}
		_, exchange := h.withReports(facts.Report{Applied: newest, Failing: own},
			func(w http.ResponseWriter, r *http.Request) {
				_ = json.NewEncoder(w).Encode(answers[r.Host])
			})
		exchange()
		h.requireAttention("")
		require.Equal(h, wire.MemberStateLagging,
			read[wire.Overview](h.T, h.get("/v1/overview")).Cluster.Members[1].State)
		h.advance(time.Minute)
		require.Equal(h, "node-b lags behind", h.requireAttention("member-lagging")[0].Title)

		own[node.CommitsCheck] = "the leader has committed no entry for 6s"
		exchange()
		require.Contains(h, h.requireAttention("writes-stalled")[0].Text, own[node.CommitsCheck])

		// A leader of version 0.6.0 does not report stalled writes. A follower that has applied all
		// its commits reports them instead.
		clear(own)
		answers["c:7500"] = facts.Report{ID: "node-c", Applied: newest, Failing: overdue}
		exchange()
		h.requireAttention("writes-stalled")

		_, err := h.node.Propose(h.Context(), fsmpb.NewCommand(&fsmpb.Tick{}))
		require.NoError(h, err)
		h.requireAttention("")
	})
}

func TestMemberOfAnotherNetworkIsNamed(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		own := facts.Report{Failing: map[string]string{node.NetworkCheck: "the flags have chain ID 1"}}
		_, exchange := h.withReports(own, func(w http.ResponseWriter, r *http.Request) {
			_ = json.NewEncoder(w).Encode(facts.Report{ID: "node-" + r.Host[:1]})
		})
		exchange()
		require.Equal(h, "node-a has the flags of another network", h.requireAttention("member-network")[0].Title)
	})
}

func TestNodeBelowTheFloorAnswersOnlyWhatFindsTheCause(t *testing.T) {
	t.Parallel()
	h, _ := newKeyringHarness(t)
	h.change(func(c *api.Config) { c.HTTP.BelowFloor = func() error { return node.ErrBelowFloor } })
	requireProblem(t, h.get("/v1/keys?consistency=stale"), http.StatusServiceUnavailable, problem.NoLeader, "")
	require.Equal(t, http.StatusOK, h.get("/v1/cluster").Code)
	require.Equal(t, http.StatusOK, h.get("/v1/seal").Code)
	require.Equal(t, http.StatusOK, h.do(access.RoleAdmin, http.MethodPost, "/v1/seal/verify", "").Code)
}

func TestLeaderOfAnotherNetworkAllocatesNothing(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.HTTP.WrongNetwork = func() error { return node.ErrWrongNetwork } })
	h.node.RaiseFeatureLevel()
	requireProblem(t, h.allocate("p", "1", 1, ""), http.StatusServiceUnavailable, problem.WrongNetwork, "")
	require.Equal(t, http.StatusOK, h.get("/v1/keys").Code)
	const pauseAll = `{"targets":{"all":true},"reason":"r"}`
	require.Equal(t, http.StatusOK, h.do(access.RoleAdmin, http.MethodPost, "/v1/signing/pause", pauseAll).Code)

	const path = "/v1/cluster/network"
	for body, field := range map[string]string{
		`{}`: "chainId", `{"chainId":-1}`: "chainId", `{"genesisValidatorsRoot":"0x12"}`: "genesisValidatorsRoot",
	} {
		requireProblem(t, h.do(access.RoleAdmin, http.MethodPut, path, body), http.StatusBadRequest,
			problem.InvalidField, field)
	}
	want := wire.Network{ChainID: 5, GenesisValidatorsRoot: "0x" + strings.Repeat("ab", 32)}
	body := fmt.Sprintf(`{"chainId":5,"genesisValidatorsRoot":%q}`, want.GenesisValidatorsRoot)
	require.Equal(t, want, read[wire.Network](t, h.do(access.RoleAdmin, http.MethodPut, path, body)))
	w := h.get("/v1/cluster")
	cluster := read[wire.Cluster](t, w)
	require.Equal(t, want, cluster.Network)
	require.Equal(t, cluster.ClusterID, w.Header().Get(wire.ClusterHeader))
	require.Contains(t, h.do(access.RoleAdmin, http.MethodGet, "/v1/audit?action=network.set", "").Body.String(),
		"chain ID 5")
}
