package servertest

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
)

func TestVoterWithoutTheBackupScheduleIsNamed(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		report := func(onLeader, onFollower bool) {
			follower := facts.NewReports(func() facts.Report {
				return facts.Report{ID: "node-b", Backups: wire.Backups{Scheduled: onFollower}}
			}, nil)
			_, exchange := h.withReports(facts.Report{Backups: wire.Backups{Scheduled: onLeader}},
				func(w http.ResponseWriter, r *http.Request) {
					if r.Host != "b:7500" {
						http.NotFound(w, r)
						return
					}
					follower.ServeHTTP(w, r)
				})
			exchange()
		}
		report(false, true)
		require.Equal(h, "node-a", h.requireAttention("backup-unscheduled")[0].Object)
		report(true, false)
		items := h.requireAttention("backup-unscheduled")
		require.Len(h, items, 1)
		require.Equal(h, "node-b", items[0].Object)
		for _, onBoth := range []bool{true, false} {
			report(onBoth, onBoth)
			h.requireAttention("")
		}
	})
}
