package servertest

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
)

func TestMemberIsUndialableOnlyIfItsRequestsArrive(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		reports, exchange := h.withReports(facts.Report{}, func(w http.ResponseWriter, r *http.Request) {
			if r.Host == "c:7500" {
				_ = json.NewEncoder(w).Encode(facts.Report{ID: "node-c"})
			}
		})
		request := httptest.NewRequest(http.MethodPost, facts.ReportPath, nil)
		request.Header.Set("X-Keysteward-Member", "node-b")
		for range 10 {
			reports.ServeHTTP(httptest.NewRecorder(), request)
			exchange()
		}
		it := h.requireAttention("member-undialable")[0]
		require.Equal(h, "node-b runs, but cannot be dialed", it.Title)
		require.Contains(h, it.Text, "fail from node-a,")
		for range 5 {
			exchange()
		}
		h.requireAttention("member-unreachable")
	})
}

func TestNodeLearnsOfOneWayLinksAndSlowDisks(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		answers := map[string]facts.Report{
			"b:7500": {ID: "node-b", CannotDial: []string{"node-a"}},
			"c:7500": {ID: "node-c", Failing: map[string]string{"disk-speed": "a sync takes 130ms"}},
		}
		_, exchange := h.withReports(facts.Report{}, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Keysteward-Member") == "node-a" {
				_ = json.NewEncoder(w).Encode(answers[r.Host])
			}
		})
		exchange()
		require.Equal(h, "node-a runs, but cannot be dialed", h.requireAttention("member-undialable")[0].Title)
		h.advance(time.Minute)
		h.requireAttention("member-undialable member-slow-disk")
	})
}
