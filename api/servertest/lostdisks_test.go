package servertest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
)

func TestRecoveryIsAdvisedOnlyAfterQuorumLoss(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.status.Peers[1].ID = "b-00000001"
		h.node.status.Peers[2].ID = "c-00000001"
		h.node.becomeFollower("", "")
		answering := map[string]string{"b:7500": "b-00000002", "c:7500": "stranger-00000002"}
		_, exchange := h.withReports(facts.Report{}, func(w http.ResponseWriter, r *http.Request) {
			_ = json.NewEncoder(w).Encode(facts.Report{ID: answering[r.Host]})
		})
		attention := func() string {
			exchange()
			h.advance(time.Minute)
			return fmt.Sprint(h.requireAttention("no-leader member-unreachable"))
		}
		require.Contains(h, attention(), "has lost its disk")
		require.NotContains(h, attention(), "recover")
		answering["c:7500"] = "c-00000002"
		require.Contains(h, attention(), "2 of 3 voters lost their disks")
		require.NotContains(h, attention(), "network")
	})
}
