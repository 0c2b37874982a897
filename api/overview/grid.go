package overview

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/epochs"
	"github.com/keysteward/keysteward/node/format"
)

// The grid is a table of duties, with one row for each pod, shared pool or key, and one cell for
// each recent epoch.

// These are the numbers of rows on the overview, and in an answer of the API.
const (
	overviewRows = 12
	defaultRows  = 100
	maxRows      = 1000
)

func (s *Service) gridRoute(readers httpserver.Access) httpserver.Route {
	return httpserver.NewRoute(http.MethodGet, "/v1/epochs", readers, httpserver.LocalState,
		s.getGrid, append([]string{"limit"}, filterParams...)...)
}

func (s *Service) getGrid(c *httpserver.Call) (httpserver.Answer, error) {
	f, err := filterOf(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	limit, err := c.Limit()
	switch {
	case !c.Query.Has("limit"):
		limit = defaultRows
	case err != nil, limit > maxRows:
		return httpserver.Answer{}, problem.BadField("limit",
			"%s is not a number between 1 and %d", problem.Quote(c.Query.Get("limit")), maxRows)
	}
	return httpserver.OK(s.Grid(c.Caller, f, limit)), nil
}

// Grid returns the duties of the latest epochs that the caller can see, with the worst rows first.
// A limit of 0 returns all rows.
func (s *Service) Grid(c access.Caller, f Filter, limit int) wire.EpochGrid {
	e := s.newHealthEvaluator(&c, nil)
	grid, _ := e.gridOf(e.objects(f), f.Key, limit)
	return grid
}

// gridOf returns the rows of the objects, and the count of all their validators. The argument
// pubkey is that of the object, if it is a key.
func (e *healthEvaluator) gridOf(
	objects []judgedObject, pubkey []byte, limit int,
) (wire.EpochGrid, wire.ValidatorCounts) {
	b := e.grid
	if b == nil {
		return wire.EpochGrid{}, wire.ValidatorCounts{}
	}
	objects = e.rowObjects(objects)
	rows := make([]wire.EpochRow, len(objects))
	for i, o := range objects {
		rows[i].Object = o.ObjectHealth
		if o.Kind == wire.ObjectKindKey {
			rows[i].Cells = b.cellsOfKey(e.caller, b.view.Key(pubkey))
		} else {
			rows[i].Cells = b.cellsOfRow(holderOfObject(o.ObjectHealth))
		}
	}
	counts := b.countValidators(objects, rows)
	rows = slices.DeleteFunc(rows, func(r wire.EpochRow) bool {
		return r.Object.Keys == 0 && !slices.ContainsFunc(r.Cells, hasResult)
	})
	if len(rows) == 0 {
		return wire.EpochGrid{}, counts
	}
	grid := wire.EpochGrid{
		FirstEpoch: b.first, Start: b.clock.Start(b.first).UTC(), TotalRows: len(rows),
		EpochSeconds: int64(b.clock.Epoch / time.Second),
	}
	grid.Leaders = e.service.leaderSpans(grid.Start, b.now)
	slices.SortStableFunc(rows, worstRowFirst)
	grid.Rows = rows[:min(len(rows), cmp.Or(limit, len(rows)))]
	for i := range grid.Rows {
		e.markForgotten(&grid.Rows[i], pubkey)
		describeRow(&grid.Rows[i], b.first)
	}
	return grid, counts
}

// rowObjects returns the objects that can have a row. A pod of a shared pool is replaced by its
// pool, because the votes of other pods with the same keys would make a failed pod look healthy.
func (e *healthEvaluator) rowObjects(objects []judgedObject) (list []judgedObject) {
	hasRow := make(map[string]bool)
	for _, o := range objects {
		pool := holderOfObject(o.ObjectHealth).Pool
		isPool := o.Kind == wire.ObjectKindPool
		switch {
		case o.Kind == wire.ObjectKindKey, !isPool && !o.Shared:
			list = append(list, o)
		case !o.Shared, hasRow[pool], !e.caller.HasPool(pool):
		case isPool:
			hasRow[pool] = true
			list = append(list, o)
		default:
			hasRow[pool] = true
			ofPool := e.objects(Filter{Pool: pool})
			list = append(list, ofPool[:min(1, len(ofPool))]...)
		}
	}
	return list
}

func holderOfObject(o wire.ObjectHealth) epochs.Holder {
	if o.Kind == wire.ObjectKindPool {
		return epochs.Holder{Pool: o.Name}
	}
	return epochs.Holder{Pool: cmp.Or(o.Pool, fsm.DefaultPool), Namespace: o.Namespace, Pod: o.Name}
}

// worstRowFirst orders rows by their health, and then by how recently they have missed a duty.
// Rows of which nothing is known come last, so that they cannot crowd out the others.
func worstRowFirst(a, b wire.EpochRow) int {
	rank := func(r wire.EpochRow) int {
		if r.Object.Health.State == wire.HealthStateUnknown && !slices.ContainsFunc(r.Cells, hasResult) {
			return math.MaxInt
		}
		return r.Object.Health.State.Rank()
	}
	return cmp.Or(
		cmp.Compare(rank(a), rank(b)),
		cmp.Compare(lastLoss(b.Cells), lastLoss(a.Cells)),
	)
}

// lastLoss returns the index of the last cell with a missed duty, or -1.
func lastLoss(cells []wire.EpochCell) int {
	for i, c := range slices.Backward(cells) {
		if lacksVotes(c) || c.LostBlocks > 0 {
			return i
		}
	}
	return -1
}

func hasResult(c wire.EpochCell) bool {
	return c.State != wire.EpochStateUnknown && c.State != wire.EpochStateRunning
}

// describeRow fills in the row's source and its sentence.
func describeRow(r *wire.EpochRow, first int64) {
	byState := make(map[wire.EpochState]int)
	var blocks, lost int
	for _, c := range r.Cells {
		byState[c.State]++
		blocks += c.Blocks
		lost += c.LostBlocks
		if r.Source != wire.EpochSourceChain {
			r.Source = cmp.Or(c.Source, r.Source)
		}
	}
	var parts []string
	add := func(state wire.EpochState, words string) {
		if n := byState[state]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, words))
		}
	}
	add(wire.EpochStateDone, "done")
	add(wire.EpochStatePartly, "partly done")
	add(wire.EpochStateMissed, "missed")
	add(wire.EpochStatePaused, "paused")
	add(wire.EpochStateRunning, "running")
	add(wire.EpochStateUnknown, "not known")
	r.Summary = "Last " + format.Plural(len(r.Cells), "epoch") + ": " + strings.Join(parts, ", ") + "."
	if slices.ContainsFunc(r.Cells, func(c wire.EpochCell) bool { return c.Forgotten }) {
		r.Summary += " This node has restarted, and does not know all earlier epochs."
	}
	if blocks+lost > 0 {
		r.Summary += fmt.Sprintf(" Blocks: %d proposed, %d lost.", blocks, lost)
	}
	if i := lastLoss(r.Cells); i >= 0 {
		r.Summary += fmt.Sprintf(" A duty was last missed in epoch %d.", first+int64(i))
	}
}

// leaderSpans returns the periods of all leaders since the time from, oldest first. The first
// period can have begun before that time.
func (s *Service) leaderSpans(from, now time.Time) (spans []wire.LeaderSpan) {
	for _, l := range s.currentOverview(time.Second).cluster.Leaders {
		spans = append(spans, wire.LeaderSpan{Name: l.Name, Since: l.Since})
		if !l.Since.After(from) {
			break
		}
	}
	slices.Reverse(spans)
	spans = slices.CompactFunc(spans, func(a, b wire.LeaderSpan) bool { return a.Name == b.Name })
	status := s.node.Status()
	if status.LeaderID != "" || len(spans) == 0 {
		return spans
	}
	lost := now.Add(-max(0, status.LastContact)).UTC()
	if last := spans[len(spans)-1].Since; lost.Before(last) {
		lost = last
	}
	return append(spans, wire.LeaderSpan{Since: lost})
}
