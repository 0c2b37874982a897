// Package grid builds the table of duties, with one row for each pod, shared pool or key, and one
// cell for each recent epoch. It shows a duty as done or as missed only if that is known.
package grid

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/format"
)

// Object is a pool, pod or key with its health.
type Object struct {
	wire.ObjectHealth

	// OnDuty counts its keys, apart from those that are known to have no duties.
	OnDuty int
	// MayBeChance is set if only losses keep it from working that some of many rows have by chance.
	// The verdict then goes by the total of all rows.
	MayBeChance bool
}

// Grid returns the rows of the objects, and the count of all their validators. The argument
// pubkey is that of the object, if it is a key.
func (b *Builder) Grid(
	c *access.Caller, objects []Object, pubkey []byte, limit int,
) (wire.EpochGrid, wire.ValidatorCounts) {
	rows := make([]wire.EpochRow, len(objects))
	for i, o := range objects {
		rows[i].Object = o.ObjectHealth
		if o.Kind == wire.ObjectKindKey {
			rows[i].Cells = b.CellsOfKey(c, b.View.Key(pubkey))
		} else {
			rows[i].Cells = b.cellsOfRow(HolderOf(o.ObjectHealth))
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
	grid.Leaders = b.leaderSpans(grid.Start, b.now)
	slices.SortStableFunc(rows, worstRowFirst)
	grid.Rows = rows[:min(len(rows), cmp.Or(limit, len(rows)))]
	for i := range grid.Rows {
		b.markForgotten(&grid.Rows[i], pubkey)
		describeRow(&grid.Rows[i], b.first)
	}
	return grid, counts
}

// HolderOf names a pool or pod as the ledger and the chain's summary do.
func HolderOf(o wire.ObjectHealth) duty.Holder {
	if o.Kind == wire.ObjectKindPool {
		return duty.Holder{Pool: o.Name}
	}
	return duty.Holder{Pool: cmp.Or(o.Pool, fsm.DefaultPool), Namespace: o.Namespace, Pod: o.Name}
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
		if LacksVotes(c) || c.HasLostProposal() {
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
	var blocks, lost, lostPayloads int
	for _, c := range r.Cells {
		byState[c.State]++
		blocks += c.Blocks
		lost += c.LostBlocks
		lostPayloads += c.LostPayloads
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
		r.Summary += " This node has restarted, and has no data for some earlier epochs."
	}
	if blocks+lost > 0 {
		r.Summary += fmt.Sprintf(" Blocks: %d proposed, %d lost.", blocks, lost)
	}
	if lostPayloads > 0 {
		r.Summary += fmt.Sprintf(" Payloads: %d lost.", lostPayloads)
	}
	if i := lastLoss(r.Cells); i >= 0 {
		r.Summary += fmt.Sprintf(" A duty was last missed in epoch %d.", first+int64(i))
	}
}

// leaderSpans returns the periods of all leaders since the time from, oldest first. The first
// period can have begun before that time.
func (b *Builder) leaderSpans(from, now time.Time) (spans []wire.LeaderSpan) {
	for _, l := range b.Cluster.Leaders {
		spans = append(spans, wire.LeaderSpan{Name: l.Name, Since: l.Since})
		if !l.Since.After(from) {
			break
		}
	}
	slices.Reverse(spans)
	spans = slices.CompactFunc(spans, func(a, b wire.LeaderSpan) bool { return a.Name == b.Name })
	status := b.sources.Node.Status()
	if status.LeaderID != "" || len(spans) == 0 {
		return spans
	}
	lost := now.Add(-max(0, status.LastContact)).UTC()
	if last := spans[len(spans)-1].Since; lost.Before(last) {
		lost = last
	}
	return append(spans, wire.LeaderSpan{Since: lost})
}

// markForgotten marks the unknown cells from before this node's start, as far as the row then had
// its keys, and this node would have known their results.
func (b *Builder) markForgotten(r *wire.EpochRow, pubkey []byte) {
	started := b.sources.Started()
	if started.IsZero() {
		return
	}
	u := b.userOfRow(r.Object, pubkey)
	if u.Since.IsZero() || (!u.Remote && len(b.chain) == 0) {
		return
	}
	for i := range r.Cells {
		start := b.clock.Start(b.first + int64(i))
		wasAway := start.After(u.Since) && start.Before(started)
		r.Cells[i].Forgotten = wasAway && r.Cells[i].State == wire.EpochStateUnknown
	}
}

// userOfRow returns who signs for a row now. Its field Since is zero if nobody does.
func (b *Builder) userOfRow(o wire.ObjectHealth, pubkey []byte) *duty.User {
	pod := &fsmpb.Pod{Namespace: o.Namespace, Name: o.Name}
	if o.Kind == wire.ObjectKindKey {
		pod = b.View.Key(pubkey).GetHolder()
	}
	if o.Shared {
		return b.UserOfPool(b.View.Pool(HolderOf(o).Pool))
	}
	if a := b.View.Allocation(pod.GetNamespace(), pod.GetName()); facts.IsHeld(a) {
		return b.UserOfAllocation(a)
	}
	return &duty.User{}
}
