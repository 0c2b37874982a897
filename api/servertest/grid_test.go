package servertest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// newLedger returns a ledger that reads each entry of the node at once.
func (h *harness) newLedger(clock duty.Clock) *duty.Ledger {
	ledger := duty.NewLedger(clock)
	h.node.Observe = func(entry []byte, results []fsm.Result, before, after *fsm.View) {
		ledger.Observe(entry, results, before, after)
		ledger.Drain(time.Now)
	}
	return ledger
}

// keepEpochs gives the node a ledger.
func (h *harness) keepEpochs(genesis time.Time, epoch time.Duration) {
	ledger := h.newLedger(duty.Clock{Genesis: genesis, Epoch: epoch})
	h.change(func(c *api.Config) { c.Overview.Epochs = ledger })
}

func (h *harness) grid(query string, as ...requestOption) wire.EpochGrid {
	return read[wire.EpochGrid](h.T, h.get("/v1/epochs"+query, as...))
}

// lastCells describes the last cells of a row.
func lastCells(row wire.EpochRow, n int) string {
	var words []string
	for _, c := range row.Cells[len(row.Cells)-n:] {
		words = append(words, strings.TrimSuffix(fmt.Sprint(c.State, ":", c.Source), ":"))
	}
	return strings.Join(words, " ")
}

func newGridWorld(h *harness) *alarmWorld {
	w := newImportingWorld(h)
	h.keepEpochs(w.genesis, simEpoch)
	h.change(func(c *api.Config) {
		c.Overview.KeyEpochs = func(index uint64) duty.RecentDuties { return w.watcher.Load().Recent(index) }
	})
	w.startClient()
	w.run(3)
	return w
}

func TestGridPrefersTheChainToSignatures(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newGridWorld(h)
		w.publishes = false
		w.includesVotes = false
		w.run(2)
		w.publishes = true
		w.includesVotes = true
		w.changeLeader()
		w.run(4)
		grid := w.overview().Grid
		require.Len(t, grid.Rows, 1, "a pod of a shared pool has no row")
		row := grid.Rows[0]
		require.Equal(t, "main", row.Object.Name)
		require.Equal(t, wire.EpochSourceChain, row.Source)
		require.Contains(t, lastCells(row, 8), "partly:chain missed:chain")
		require.Regexp(t, `^done:chain (done:chain|running:signed) running:signed running:signed$`, lastCells(row, 4))
		require.Regexp(t, `Blocks: \d+ proposed, [1-9] lost\. A duty was last missed in epoch`, row.Summary)
		require.Equal(t, row.Cells, w.grid("?namespace=ns&pod=a").Rows[0].Cells)
		require.Len(t, grid.Leaders, 1)
	})
}

func TestGridShowsAKeysOwnResults(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newGridWorld(h)
		w.during(&w.includesVotes, false)
		w.run(1)
		row := w.grid(fmt.Sprintf("?key=0x%x", simKey(2))).Rows[0]
		require.Contains(t, lastCells(row, 6), "done:chain missed:chain done:chain")
	})
}

func TestGridShowsAPoolAsPausedIfAllPodsAre(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newGridWorld(h)
		w.pause(`{"pods":["ns/a"]}`)
		w.attests = false
		w.run(5)
		require.Regexp(t, `^paused:chain paused:chain .*paused:\w+ running:signed$`, lastCells(w.grid("").Rows[0], 5))
	})
}

func TestGridHidesForeignRowsFromLimitedCallers(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newGridWorld(h)
		for _, namespace := range []string{"ns", "other"} {
			limited := w.limitedToken(access.RoleViewer, []string{namespace}, nil)
			require.Zero(t, w.overview(limited).Grid, "the pool's row counts the keys of others")
			for _, query := range []string{"", "?pool=main", "?namespace=ns&pod=a"} {
				require.Zero(t, w.grid(query, limited), query)
			}
		}
		w.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
			Pubkeys: [][]byte{simKey(0)}, Reason: "operator", Detail: "test", Force: true,
		}))
		query := fmt.Sprintf("?key=0x%x", simKey(0))
		require.Contains(t, w.grid(query).Rows[0].Summary, "done")
		stranger := w.limitedToken(access.RoleViewer, []string{"third"}, nil)
		require.NotContains(t, w.get("/v1/epochs"+query, stranger).Body.String(), "done")
	})
}

func TestGridShowsOnlyChainResultsForKeystores(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		key := h.assignKeys("good", "u1", 2).Keys[0]
		h.assignKeys("bad", "u2", 2)
		h.assignKeys("absent", "u3", 1)
		genesis := time.Now().Add(-100 * mainnetEpoch)
		group := func(pod string, attested int64) duty.Group {
			holder := duty.Holder{Pool: fsm.DefaultPool, Namespace: "default", Pod: pod}
			return duty.Group{
				Holder: holder,
				Counts: duty.Counts{Attested: attested, MissedAttestations: 2 - attested},
			}
		}
		reports := facts.NewReports(func() facts.Report {
			epoch := uint64(time.Since(genesis)/mainnetEpoch) - 2
			pods := []duty.Group{group("good", 2), group("bad", 1)}
			return facts.Report{ID: "node-a", Chain: &watcher.Summary{Epoch: epoch, Pods: pods}}
		}, inProcess(http.NotFound))
		h.change(func(c *api.Config) {
			c.Overview = overview.Config{Reports: reports, Genesis: genesis, Epoch: mainnetEpoch}
		})
		h.collectReports()
		h.advance(4*mainnetEpoch + time.Minute)
		for query, cells := range map[string]string{
			"?namespace=default&pod=good":   "done:chain done:chain running running",
			"?namespace=default&pod=bad":    "partly:chain partly:chain running running",
			"?namespace=default&pod=absent": "unknown unknown unknown unknown",
			"?key=" + key:                   "done:chain done:chain running running",
		} {
			require.Equal(t, cells, lastCells(h.grid(query).Rows[0], 4), query)
		}
		worst := h.grid("?limit=1")
		require.Equal(t, 3, worst.TotalRows)
		require.Len(t, worst.Rows, 1)
		require.Equal(t, "bad", worst.Rows[0].Object.Name)
		require.Len(t, worst.Rows[0].Cells, 64)
		require.Len(t, h.grid("", h.limitedToken(access.RoleViewer, []string{"default"}, nil)).Rows, 3)
		require.Zero(t, h.grid("", h.limitedToken(access.RoleViewer, []string{"other"}, nil)))
	})
}

func TestGridNeedsAClockAndValidParameters(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.assignKeys("web", "u1", 1)
	require.Zero(t, h.grid(""))
	for _, limit := range []string{"0", "1001", "many"} {
		requireProblem(t, h.get("/v1/epochs?limit="+limit), 400, problem.InvalidField, "limit")
	}
}
