package page

import (
	"cmp"
	"fmt"
	"math"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/page/internal/address"
	"github.com/keysteward/keysteward/api/wire"
)

const (
	// gridRows limits the rows of a grid that is only one part of a view.
	gridRows = 12
	// phoneEpochs is the number of cells that style.css shows on a narrow screen.
	phoneEpochs = 24

	epochsPath = "/ui/epochs"
)

// grid is a [wire.EpochGrid] as the page draws it: a table of duties, with one row for each pod,
// pool or key, and one cell for each recent epoch.
type grid struct {
	Rows []gridRow
	// Blank has the rows of which no epoch is known. They have no cells, and share one line.
	Blank []gridRow
	// Wide and Narrow are the row of leaders with the time axis, for wide and for narrow screens.
	Wide, Narrow timeline
	// Leader is the latest leader's name, and LeaderSummary the row's text for screen readers.
	Leader, LeaderSummary string
	Signed, OnChain       bool
	RestartNote           string
	// More counts the rows after these, and MoreLink is the address of all rows.
	More     int
	MoreLink string
}

type gridRow struct {
	wire.ObjectHealth

	Label, Link, Source, Summary string
	// Percentage counts all cells, and NarrowPercentage those that a narrow screen shows.
	Percentage, NarrowPercentage string
	Cells                        []gridCell
}

type gridCell struct{ Class, Title string }

var (
	cellLabels = map[wire.EpochState]string{
		wire.EpochStateDone: "done", wire.EpochStatePartly: "partly done", wire.EpochStateMissed: "missed",
		wire.EpochStatePaused: "paused", wire.EpochStateRunning: "running", wire.EpochStateUnknown: "not known",
	}
	sourceLabels = map[wire.EpochSource]string{wire.EpochSourceSigned: "signed", wire.EpochSourceChain: "on chain"}
)

// newGrid returns nil for a grid without cells.
func newGrid(whole wire.EpochGrid) *grid {
	if len(whole.Rows) == 0 || len(whole.Rows[0].Cells) == 0 {
		return nil
	}
	drawn := &grid{More: max(0, whole.TotalRows-len(whole.Rows)), MoreLink: epochsPath}
	drawn.RestartNote = whole.RestartNote()
	g, blank := whole.Condensed()
	for _, o := range blank {
		drawn.Blank = append(drawn.Blank, gridRowOf(wire.EpochRow{Object: o}, nil))
	}
	if len(g.Rows) == 0 {
		return drawn
	}
	epochs := len(g.Rows[0].Cells)
	drawn.Wide = newTimeline(g, epochs)
	drawn.Narrow = newTimeline(g, min(epochs, phoneEpochs))
	drawn.LeaderSummary = leaderSummary(g.Leaders)
	for _, l := range g.Leaders {
		drawn.Leader = l.Name
	}
	times := make([]string, epochs)
	for i := range times {
		times[i] = fmt.Sprintf("Epoch %s, %s: ", groupDigits(g.FirstEpoch+int64(i)), writtenTime(epochStart(g, i)))
	}
	for _, r := range g.Rows {
		drawn.Rows = append(drawn.Rows, gridRowOf(r, times))
		drawn.Signed = drawn.Signed || r.Source == wire.EpochSourceSigned
		drawn.OnChain = drawn.OnChain || r.Source == wire.EpochSourceChain
	}
	return drawn
}

func epochStart(g wire.EpochGrid, cell int) time.Time {
	return g.Start.Add(time.Duration(int64(cell)*g.EpochSeconds) * time.Second)
}

func gridRowOf(r wire.EpochRow, times []string) gridRow {
	name := objectName(r.Object)
	row := gridRow{
		ObjectHealth: r.Object, Label: name, Summary: r.Summary,
		Percentage: r.Percentage(), Source: sourceLabels[r.Source],
		NarrowPercentage: wire.EpochRow{Cells: r.Cells[max(0, len(r.Cells)-phoneEpochs):]}.Percentage(),
	}
	switch r.Object.Kind {
	case wire.ObjectKindPool:
		row.Label = "Pool " + name
		row.Link = address.Pool(name)
	case wire.ObjectKindPod:
		row.Link = address.Pod(name)
	case wire.ObjectKindKey:
		row.Label = abbreviate(name)
	}
	for i, c := range r.Cells {
		row.Cells = append(row.Cells, gridCell{Class: cellClass(c), Title: times[i] + cellText(c)})
	}
	return row
}

func cellClass(c wire.EpochCell) string {
	class := "is-" + string(c.State) + fillClass(c)
	switch {
	case c.HasLostProposal():
		return class + " lost"
	case c.Blocks > 0:
		return class + " block"
	default:
		return class
	}
}

// fillClass returns the class that fills a cell to so many tenths, or "" if the cell is full or has
// no filling. A cell that is partly done looks neither empty nor full.
func fillClass(c wire.EpochCell) string {
	const full = 10
	tenths := int(math.Round(full * float64(c.Attested) / float64(max(1, c.Expected))))
	hasNormalLosses := c.State == wire.EpochStateDone && c.Attested < c.Expected && tenths < full
	if c.State != wire.EpochStatePartly && !hasNormalLosses {
		return ""
	}
	return " fill-" + strconv.Itoa(min(max(tenths, 1), full-1))
}

func cellText(c wire.EpochCell) string {
	text := cmp.Or(cellLabels[c.State], cellLabels[wire.EpochStateUnknown])
	if c.Forgotten {
		text += ", because this node has restarted since"
	}
	if keys := max(c.Expected, c.Attested); keys > 0 {
		text += ", " + groupDigits(c.Attested) + " of " + countWithNoun(keys, "attestation", "attestations")
		text += " " + cmp.Or(sourceLabels[c.Source], "known")
	}
	if c.Blocks > 0 {
		text += ", " + countWithNoun(c.Blocks, "block", "blocks")
	}
	if c.LostBlocks > 0 {
		text += ", " + countWithNoun(c.LostBlocks, "lost block", "lost blocks")
	}
	if c.LostPayloads > 0 {
		text += ", " + countWithNoun(c.LostPayloads, "lost payload", "lost payloads")
	}
	return text
}

// timeline is the row that shows which member was the leader during the latest epochs.
type timeline struct {
	Epochs int
	Start  time.Time
	Terms  []leaderSpan
}

// leaderSpan is a period with one leader, or without any. Its position is given in percent for an
// SVG element, because the Content-Security-Policy forbids inline styles.
type leaderSpan struct {
	Name, Title, X, Width string
	// Change is set if another span comes before this one in the timeline.
	Change bool
}

func newTimeline(g wire.EpochGrid, epochs int) timeline {
	cells := len(g.Rows[0].Cells)
	line := timeline{Epochs: epochs, Start: epochStart(g, cells-epochs)}
	end := epochStart(g, cells)
	place := func(t time.Time) float64 {
		share := t.Sub(line.Start).Seconds() / max(1, end.Sub(line.Start).Seconds())
		return 100 * min(1, max(0, share))
	}
	for i, l := range g.Leaders {
		from := place(l.Since)
		to := 100.0
		if i+1 < len(g.Leaders) {
			to = place(g.Leaders[i+1].Since)
		}
		if to > from {
			line.Terms = append(line.Terms, leaderSpan{
				Name:   l.Name,
				Title:  leaderSpanText(l),
				X:      percent(from),
				Width:  percent(to - from),
				Change: len(line.Terms) > 0,
			})
		}
	}
	return line
}

func percent(n float64) string { return strconv.FormatFloat(n, 'f', 2, 64) + "%" }

func leaderSpanText(l wire.LeaderSpan) string {
	return cmp.Or(l.Name, "No leader") + " from " + writtenTime(l.Since)
}

func leaderSummary(leaders []wire.LeaderSpan) string {
	parts := []string{"Leaders:"}
	for _, l := range leaders {
		parts = append(parts, leaderSpanText(l)+".")
	}
	return strings.Join(parts, " ")
}

// OverviewGrid returns the grid of the overview.
func (v *viewRequest) OverviewGrid() *grid { return newGrid(v.Grid) }

func (v *viewRequest) gridOf(f overview.Filter) *grid {
	drawn := newGrid(v.cfg.Overview.Grid(v.call.Caller, f, gridRows))
	if drawn != nil && f.Pool != "" {
		drawn.MoreLink += "?pool=" + url.QueryEscape(f.Pool)
	}
	return drawn
}

// epochList is one page of all rows of the grid.
type epochList struct {
	Grid *grid
	Next string
}

func (v *viewRequest) epochs() (any, error) {
	after, err := v.afterParam()
	if err != nil {
		return nil, err
	}
	const maxOffset = 1 << 24
	skipped := int(min(httpserver.Int(after), maxOffset))
	g := v.cfg.Overview.Grid(v.call.Caller, overview.Filter{Pool: v.Param("pool")}, skipped+pageRows)
	var list epochList
	if g.TotalRows > len(g.Rows) {
		list.Next = strconv.Itoa(len(g.Rows))
	}
	g.Rows = g.Rows[min(skipped, len(g.Rows)):]
	g.TotalRows = len(g.Rows)
	list.Grid = newGrid(g)
	return list, nil
}
