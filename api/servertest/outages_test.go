package servertest

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

func TestFailingTokenReviewsAreOneItem(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		expiry := time.Now().Add(time.Hour).UTC()
		b := facts.Report{ID: "node-b", Failing: map[string]string{"pods": "unreachable"}}
		b.TokenReviews = &podtoken.Outage{Reason: "Forbidden", FirstExpiry: expiry}
		c := facts.Report{ID: "node-c", TokenReviews: &podtoken.Outage{Reason: "timed out", NoKeys: true}}
		_, exchange := h.withReports(facts.Report{}, func(w http.ResponseWriter, r *http.Request) {
			_ = json.NewEncoder(w).Encode(map[string]facts.Report{"b:7500": b, "c:7500": c}[r.Host])
		})
		exchange()
		h.requireAttention("")

		b.TokenReviews.Lasted = time.Minute
		h.advance(time.Minute)
		exchange()
		items := h.requireAttention("token-reviews-fail")
		require.Len(h, items, 1)
		for _, want := range []string{
			"stops signing at " + expiry.Format(time.RFC3339),
			"node-b (Forbidden), node-c (timed out)", "no signatures from node-c,",
			"other members report no failure",
		} {
			require.Contains(h, items[0].Text, want)
		}
		h.requireAttention("token-reviews-fail", h.limitedToken(access.RoleViewer, []string{"team"}, nil))

		h.advance(2 * time.Hour)
		b.TokenReviews.Lasted += 2 * time.Hour
		b.Refusals = []wire.SigningRefusals{{Reason: "unauthenticated", Count: 9, First: expiry, Last: time.Now()}}
		exchange()
		items = h.requireAttention("token-reviews-fail signing-failed")
		require.Contains(h, items[0].Text, "already miss their duties")
		require.Contains(h, items[1].Action, "Repair Kubernetes first")

		b = facts.Report{ID: "node-b", Refusals: b.Refusals}
		b.Refusals[0].Detail = "pod token rejected: expired"
		c.TokenReviews = nil
		exchange()
		require.Contains(h, h.requireAttention("signing-failed")[0].Action, "without a restart")

		b.Refusals = nil
		exchange()
		h.requireAttention("")
	})
}

func TestUnavailableKeyEncryptionKeyWarnsOfRestarts(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		failing := map[string]string{"key-encryption-keys": "0 of 1 can decrypt the secrets"}
		_, exchange := h.withReports(facts.Report{Failing: failing}, http.NotFound)
		exchange()
		h.advance(time.Minute)
		require.Contains(h, h.requireAttention("member-kek")[0].Action, "do not restart nodes")
		failing["unsealed"] = "no key"
		exchange()
		h.advance(time.Minute)
		h.requireAttention("member-sealed")
	})
}
