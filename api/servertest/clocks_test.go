package servertest

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
)

func TestWrongClockRaisesAnItem(t *testing.T) {
	t.Parallel()
	for want, own := range map[string]facts.Report{
		"clock of node-a .* by 2h":                {Failing: map[string]string{"clock": "differs by 2h"}},
		"clock of node-b .* 1h0m0s behind node-a": {SuspectClocks: map[string]time.Duration{"node-b": -time.Hour}},
	} {
		withFakeTime(t, func(h *harness) {
			_, exchange := h.withReports(own, http.NotFound)
			exchange()
			h.requireAttention("")
			h.advance(time.Minute)
			items := h.requireAttention("member-clock")
			require.Len(h, items, 1)
			require.Regexp(h, want, items[0].Title+" "+items[0].Text)
		})
	}
}
