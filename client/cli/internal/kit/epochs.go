package kit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rivo/uniseg"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

// The epoch grid is a chart with a row for each pool, pod or key, and a cell for each recent epoch.
// A cell shows whether the validator duties of that epoch were done.

// mark is one kind of cell in the epoch grid.
type mark struct{ unicode, ascii, style, meaning string }

// The marks avoid dots and hatching, because on the web page a dot means "not known" and hatching
// means "missed".
var (
	markDone      = mark{"█", "#", "32", "done"}
	markPartly    = mark{"▄", "+", StyleWarning, "partly"}
	markMissed    = mark{"×", "_", StyleBad, "missed"}
	markPaused    = mark{"‖", "=", StyleCommand, "paused"}
	markRunning   = mark{"□", ">", StyleNone, "running"}
	markUnknown   = mark{"?", "?", StyleFaint, "not known"}
	markBlock     = mark{"◆", "B", StyleGood, "done, with a block"}
	markLostBlock = mark{"◇", "!", StyleBad, "lost block or payload"}

	allMarks = []mark{markDone, markPartly, markMissed, markPaused, markRunning, markUnknown, markBlock, markLostBlock}

	marksOfStates = map[wire.EpochState]mark{
		wire.EpochStateDone: markDone, wire.EpochStatePartly: markPartly, wire.EpochStateMissed: markMissed,
		wire.EpochStatePaused: markPaused, wire.EpochStateRunning: markRunning,
	}
	healthStyles = map[wire.HealthState]string{
		wire.HealthStateWorking: StyleGood, wire.HealthStateDegraded: StyleWarning,
		wire.HealthStateFailing: StyleBad, wire.HealthStatePaused: StyleCommand,
	}
)

// partlyFilled has the characters of a cell that is partly done, from one eighth to seven eighths.
var partlyFilled = []rune("▁▂▃▄▅▆▇")

// markOf chooses the character for a cell. The mark for a proposed block is used only if the
// epoch's duties were done, so that it never hides missed attestations.
func markOf(cell wire.EpochCell) mark {
	state := cmp.Or(marksOfStates[cell.State], markUnknown)
	switch {
	case cell.HasLostProposal() && state != markMissed && state != markPaused:
		return markLostBlock
	case cell.Blocks > 0 && state == markDone:
		return markBlock
	}
	return state
}

const (
	leaderLabel = "Leader"
	// fewestEpochs is the minimum number of epochs to aim for. If fewer fit, the column with the
	// number of keys is left out to make room.
	fewestEpochs = 24
	// fewestBesidePercentage is the same for the column of percentages.
	fewestBesidePercentage = 8
	// signedOnly is appended to the name of a row that shows what was signed, if other rows show
	// what reached the chain.
	signedOnly = "*"
)

// epochChart is the layout of a grid of epochs on a canvas.
type epochChart struct {
	Canvas

	grid   wire.EpochGrid
	labels []string
	// These are the widths of the columns before and after the cells. percentWidth and keysWidth
	// include their gaps, and can be 0.
	labelWidth, percentWidth, keysWidth, healthWidth int
	// skipped counts the oldest epochs, which do not fit. shown counts the remaining epochs.
	skipped, shown int
	sources        map[wire.EpochSource]bool
	// used has the meanings of the marks that were drawn.
	used map[string]bool
}

// Epochs draws a grid with its leaders and a legend. It leaves out the oldest epochs if they do not
// fit, and returns nothing for a grid without rows.
func (c Canvas) Epochs(whole wire.EpochGrid) []string {
	grid, blank := whole.Condensed()
	h := &epochChart{Canvas: c, grid: grid, sources: map[wire.EpochSource]bool{}, used: map[string]bool{}}
	h.measure()
	notes := h.blankRows(blank)
	if note := whole.RestartNote(); note != "" {
		notes = append(notes, Wrap(note, c.Width)...)
	}
	if h.shown == 0 {
		return notes
	}
	var lines []string
	if axis := h.axis(); axis != "" {
		lines = append(lines, h.line("", axis, ""))
	}
	if len(grid.Leaders) > 0 {
		now := cmp.Or(OneLine(grid.Leaders[len(grid.Leaders)-1].Name), "none")
		now = h.truncateStart(now, h.percentWidth+h.keysWidth+h.healthWidth)
		lines = append(lines, h.line(leaderLabel, h.leaders(), now))
	}
	for i, row := range grid.Rows {
		lines = append(lines, h.line(h.labels[i], h.cells(row), h.percentage(row)+h.health(row.Object)))
	}
	return slices.Concat(lines, notes, h.legend(), Wrap(h.sourceText(), c.Width))
}

// blankRows names the first of the rows of which no epoch is known.
func (c *epochChart) blankRows(blank []wire.ObjectHealth) []string {
	if len(blank) == 0 {
		return nil
	}
	first := blank[0]
	name := c.name(wire.EpochRow{Object: first}, first.Namespace != "default")
	text := name + " has no data for any epoch: " + first.Health.State.Label()
	if len(blank) > 1 {
		text = name + " and " + format.Plural(len(blank)-1, "other row") + " have no data for any epoch."
	}
	return Wrap(text, c.Width)
}

func (c *epochChart) measure() {
	epochs := 0
	namespaces := map[string]bool{"": true}
	for _, row := range c.grid.Rows {
		epochs = max(epochs, len(row.Cells))
		namespaces[row.Object.Namespace] = true
		c.sources[row.Source] = true
		c.keysWidth = max(c.keysWidth, len(format.Plural(row.Object.Keys, "key"))+ColumnGap)
		if percentage := row.Percentage(); percentage != "" {
			c.percentWidth = max(c.percentWidth, len(percentage)+ColumnGap)
		}
		c.healthWidth = max(c.healthWidth, len(row.Object.Health.State.Label()))
	}
	c.labelWidth = len(leaderLabel)
	for _, row := range c.grid.Rows {
		label := c.truncateStart(c.name(row, len(namespaces) > 2), max(c.Width/3, len(leaderLabel)))
		c.labels = append(c.labels, label)
		c.labelWidth = max(c.labelWidth, uniseg.StringWidth(label))
	}
	c.fit(epochs)
	// The percentage of fewer epochs can have more digits.
	isTooWide := func(row wire.EpochRow) bool { return len(c.shownPercentage(row))+ColumnGap > c.percentWidth }
	if c.percentWidth > 0 && slices.ContainsFunc(c.grid.Rows, isTooWide) {
		c.percentWidth = len("99.9 %") + ColumnGap
		c.fit(epochs)
	}
}

// fit decides how many epochs are shown, and which columns give way to them.
func (c *epochChart) fit(epochs int) {
	widthLeft := c.Width - c.labelWidth - c.percentWidth - c.healthWidth - 2*ColumnGap
	if widthLeft-c.keysWidth < min(epochs, fewestEpochs) {
		c.keysWidth = 0
	}
	if widthLeft < min(epochs, fewestBesidePercentage) {
		widthLeft += c.percentWidth
		c.percentWidth = 0
	}
	c.shown = min(epochs, max(widthLeft-c.keysWidth, 1))
	c.skipped = epochs - c.shown
}

func (c *epochChart) hasBothSources() bool {
	return c.sources[wire.EpochSourceChain] && c.sources[wire.EpochSourceSigned]
}

func (c *epochChart) name(row wire.EpochRow, withNamespace bool) string {
	name := row.Object.Name
	switch {
	case row.Object.Kind == wire.ObjectKindKey:
		name = strings.TrimSuffix(Abbreviated(name), "…")
	case row.Object.Kind == wire.ObjectKindPool:
		name = "pool " + name
	case withNamespace:
		name = format.PodName(row.Object.Namespace, name)
	}
	if c.hasBothSources() && row.Source == wire.EpochSourceSigned {
		name += signedOnly
	}
	return OneLine(name)
}

// truncateStart shortens a name from its start, because the names of pods differ in their last
// characters.
func (c *epochChart) truncateStart(name string, width int) string {
	if uniseg.StringWidth(name) <= width {
		return name
	}
	rest := []rune(name)
	for len(rest) > 0 && uniseg.StringWidth(string(rest)) >= width {
		rest = rest[1:]
	}
	return c.unicodeOrASCII("…", "~") + string(rest)
}

func (c *epochChart) unicodeOrASCII(unicode, ascii string) string {
	if c.Unicode {
		return unicode
	}
	return ascii
}

func (c *epochChart) line(label, cells, end string) string {
	return strings.TrimRight(Padded(label, c.labelWidth+ColumnGap)+cells+Padded("", ColumnGap)+end, " ")
}

func (c *epochChart) axis() string {
	const now = "now"
	oldest := format.Plural(c.shown-1, "epoch") + " ago "
	if len(oldest)+len(now) > c.shown {
		oldest = ""
	}
	if c.shown < len(now) {
		return ""
	}
	return Padded(oldest, c.shown-len(now)) + now
}

// leaderAt returns the last leader of a column's epoch. Its name is empty if there was none.
func (c *epochChart) leaderAt(column int) (name string, known bool) {
	end := c.grid.Start.Add(time.Duration(int64(c.skipped+column+1)*c.grid.EpochSeconds) * time.Second)
	for _, span := range slices.Backward(c.grid.Leaders) {
		if span.Since.Before(end) {
			return span.Name, true
		}
	}
	return "", false
}

// leaders draws a line for each leader, and a stroke in the epoch in which the next leader took
// over.
func (c *epochChart) leaders() string {
	type stretch struct {
		name    string
		columns int
	}
	var stretches []stretch
	var text strings.Builder
	for column := range c.shown {
		name, known := c.leaderAt(column)
		last := len(stretches) - 1
		switch {
		case !known:
			text.WriteString(" ")
		case last >= 0 && stretches[last].name == name:
			stretches[last].columns++
		default:
			stretches = append(stretches, stretch{name, 1})
		}
	}
	for i, s := range stretches {
		if i > 0 {
			text.WriteString(c.unicodeOrASCII("┤", "|"))
			s.columns--
		}
		label := cmp.Or(OneLine(s.name), "none") + " "
		if uniseg.StringWidth(label) > s.columns {
			label = ""
		}
		filler := c.unicodeOrASCII("─", "-")
		if s.name == "" {
			filler = " "
		}
		text.WriteString(label + strings.Repeat(filler, s.columns-uniseg.StringWidth(label)))
	}
	return text.String()
}

func (c *epochChart) cells(row wire.EpochRow) string {
	marks := slices.Repeat([]mark{markUnknown}, c.skipped+c.shown)
	copy(marks, Each(row.Cells, markOf))
	for i, cell := range row.Cells {
		if marks[i] == markPartly && cell.Expected > 0 {
			eighths := (cell.Attested*8 + cell.Expected/2) / cell.Expected
			marks[i].unicode = string(partlyFilled[min(max(eighths, 1), len(partlyFilled))-1])
		}
	}
	var text strings.Builder
	for rest := marks[c.skipped:]; len(rest) > 0; {
		m := rest[0]
		alike := 1
		for alike < len(rest) && rest[alike] == m {
			alike++
		}
		c.used[m.meaning] = true
		text.WriteString(c.Paint(m.style, strings.Repeat(c.unicodeOrASCII(m.unicode, m.ascii), alike)))
		rest = rest[alike:]
	}
	return text.String()
}

func (c *epochChart) percentage(row wire.EpochRow) string {
	if c.percentWidth == 0 {
		return ""
	}
	return fmt.Sprintf("%*s", c.percentWidth, c.shownPercentage(row)+Padded("", ColumnGap))
}

func (c *epochChart) shownPercentage(row wire.EpochRow) string {
	return wire.EpochRow{Cells: row.Cells[min(c.skipped, len(row.Cells)):]}.Percentage()
}

func (c *epochChart) health(o wire.ObjectHealth) string {
	state := c.Paint(healthStyles[o.Health.State], o.Health.State.Label())
	if c.keysWidth == 0 {
		return state
	}
	return Padded(format.Plural(o.Keys, "key"), c.keysWidth) + state
}

// legend explains the marks that the cells have used.
func (c *epochChart) legend() (lines []string) {
	widthLeft := 0
	for _, m := range allMarks {
		if !c.used[m.meaning] {
			continue
		}
		entry := c.Paint(m.style, c.unicodeOrASCII(m.unicode, m.ascii)) + " " + m.meaning
		width := len("# " + m.meaning)
		if widthLeft < ColumnGap+width {
			lines = append(lines, entry)
			widthLeft = c.Width - width
			continue
		}
		lines[len(lines)-1] += Padded("", ColumnGap) + entry
		widthLeft -= ColumnGap + width
	}
	return lines
}

func (c *epochChart) sourceText() string {
	text := "A cell is an epoch of " + Roughly(time.Duration(c.grid.EpochSeconds)*time.Second)
	switch {
	case c.hasBothSources():
		return text + ", and shows what reached the chain (" + signedOnly + ": what was signed)."
	case c.sources[wire.EpochSourceChain]:
		return text + ", and shows what reached the chain."
	case c.sources[wire.EpochSourceSigned]:
		return text + ", and shows what was signed."
	}
	return text + "."
}

// Lines ends a table and adds lines as they are. The caller must have passed texts from servers
// through [OneLine].
func (g *Grid) Lines(lines ...string) {
	_ = g.Flush()
	if g.rowsOnly {
		return
	}
	for _, line := range lines {
		fmt.Fprintln(g.w, line)
	}
	_ = g.w.Flush()
}
