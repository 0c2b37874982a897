package servertest

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestOverviewSaysWhenTheQuarantineOfImportedKeysEnds(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		for i := range uint64(3) {
			h.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
				Keys: []*fsmpb.ImportedKey{{Pubkey: simKey(i), Sealed: []byte{0, 0, 0, 1, 1}}},
			}))
		}
		for i := range uint64(2) {
			h.node.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
				Pubkey: simKey(i),
				Fence:  h.node.View().Key(simKey(i)).GetFence(),
				Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
				WaitMs: (2 - i) * 600_000,
			}))
		}
		end := time.Now().Add(20 * time.Minute).UTC().Round(time.Second)
		require.Equal(h, wire.QuarantineFigures{Keys: 3, Unconfirmed: 1, EndsAt: end}, h.overview().Keys.Quarantine)
		require.Zero(h, h.overview(h.limitedToken(access.RoleViewer, []string{"team"}, nil)).Keys.Quarantine)

		var ends []time.Time
		for _, key := range read[wire.KeyPage](h.T, h.get("/v1/keys?state=resting")).Keys {
			ends = append(ends, key.QuarantineEndsAt)
		}
		require.ElementsMatch(h, []time.Time{end, end.Add(-10 * time.Minute), {}}, ends)
	})
}

func TestSlashableItemHasTheTimeOfItsRequest(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		now := time.Now().UTC()
		earlier := facts.Conflict{Namespace: "team", Pod: "p", UID: "u", First: now.Add(-time.Hour), Last: now}
		slashable := facts.Conflict{Namespace: "team", Pod: "p", UID: "u", Slashable: true, First: now, Last: now}
		reports := facts.NewReports(func() facts.Report {
			return facts.Report{ID: "node-a", Conflicts: []facts.Conflict{earlier, slashable, earlier}}
		}, inProcess(http.NotFound))
		h.change(func(c *api.Config) { c.Overview.Reports = reports })
		h.collectReports()
		h.advance(time.Second)
		item := h.requireAttention("signature-refused")[0]
		require.Contains(h, item.Title, "slashable")
		require.WithinDuration(h, now, item.Since, 0)
	})
}
