package servertest

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
)

// answersAs lets the other members answer with these reports, by their addresses.
func answersAs(reports map[string]facts.Report) inProcess {
	return func(w http.ResponseWriter, r *http.Request) { _ = json.NewEncoder(w).Encode(reports[r.Host]) }
}

func TestBrokenLinkLowersFailureToleranceWithAnItem(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		_, exchange := h.withReports(facts.Report{},
			answersAs(map[string]facts.Report{"b:7500": {ID: "node-b"}, "c:7500": {ID: "node-c"}}))
		h.node.status.BrokenLinks = []node.BrokenLink{{From: "node-b", To: "node-c", Since: time.Now()}}
		exchange()
		cluster := read[wire.Cluster](h.T, h.get("/v1/cluster"))
		require.Equal(h, []wire.BrokenLink{{From: "node-b", To: "node-c"}}, cluster.BrokenLinks)
		require.Zero(h, cluster.FailureTolerance)
		require.Zero(h, h.overview().Cluster.FailureTolerance)
		require.Contains(h, h.get("/metrics").Body.String(), "\nkeysteward_failure_tolerance 0\n")
		require.Contains(h, h.pageText("/ui/cluster"), "The next failure of a node stops the cluster.")
		h.requireAttention("")

		h.advance(30 * time.Second)
		it := h.requireAttention("member-undialable")[0]
		require.Equal(h, "node-c", it.Object)
		require.Contains(h, it.Text, "fail from node-b,")
	})
}

func TestFollowerWithABrokenLinkShowsTheLeadersTolerance(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.becomeFollower("node-b", "https://b.example:7400")
		h.node.status.Peers = append(h.node.status.Peers,
			node.Peer{ID: "node-d", Raft: "d:7500", Voter: true}, node.Peer{ID: "node-e", Raft: "e:7500", Voter: true})
		_, exchange := h.withReports(facts.Report{}, answersAs(map[string]facts.Report{
			"b:7500": {ID: "node-b"}, "d:7500": {ID: "node-d"}, "e:7500": {ID: "node-e"},
		}))
		exchange()
		require.Equal(h, 1, h.overview().Cluster.FailureTolerance, "node-c is down")
		h.node.status.BrokenLinks = []node.BrokenLink{{From: "node-a", To: "node-c", Since: time.Now()}}
		require.Equal(h, 2, h.overview().Cluster.FailureTolerance, "the leader reaches node-c")
	})
}

func TestOutdatedPeersAreAnItem(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		_, exchange := h.withReports(facts.Report{}, answersAs(map[string]facts.Report{
			"b:7500": {ID: "node-b", Failing: map[string]string{"peers": "restart this node with --peers a=a:7500"}},
			"c:7500": {ID: "node-c"},
		}))
		exchange()
		h.advance(5 * time.Second)
		it := h.requireAttention("member-peers")[0]
		require.Equal(h, "node-b", it.Object)
		require.Contains(h, it.Text, "--peers a=a:7500")
	})
}

// The item keeps the code no-leader, because KeystewardNoLeader fires only if all nodes have it.
func TestRemovedNodeSaysSoAndBlamesNoMember(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		_, exchange := h.withReports(facts.Report{}, answersAs(nil))
		h.node.becomeFollower("", "")
		h.node.status.Removed = true
		exchange()
		h.advance(time.Minute)
		require.Equal(h, "This node was removed", h.requireAttention("no-leader")[0].Title)
		require.Equal(h, "This node was removed from the cluster", h.overview().Outage)
		require.True(h, read[wire.Cluster](h.T, h.get("/v1/cluster")).Removed)
		for _, view := range []string{"/ui/overview", "/ui/cluster"} {
			page := h.pageText(view)
			require.Contains(h, page, "This node was removed")
			require.NotContains(h, page, "No leader")
		}
	})
}
