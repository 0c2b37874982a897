package kit

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// ColumnGap is the number of spaces between columns.
const ColumnGap = 2

// Grid prints tables with aligned columns, and lines of text between the tables. It removes
// characters that could control a terminal, because the texts come from servers.
type Grid struct {
	w *bufio.Writer
	// Width is the maximum width of a table. If it is 0, nothing is abbreviated or hidden, which is
	// what scripts expect.
	Width int
	// rowsOnly omits titles and notes.
	rowsOnly  bool
	namesOnly bool
	// NameCells is the number of leading cells in each row that --output name prints, joined by
	// slashes.
	NameCells int
	// visit, if set, receives the rows, which are then not printed.
	visit func(titles, row []string)

	titles []string
	rows   [][]string
	// usualValues has pairs of a column title and a value. The column is omitted if all of its
	// cells have that value.
	usualValues [][2]string
}

func NewGrid(w io.Writer) *Grid { return &Grid{w: bufio.NewWriter(w), NameCells: 1} }

// Header sets the column titles for the rows that follow. In a table without titles, each row is a
// name and a value.
func (g *Grid) Header(titles ...any) { g.titles = cellTexts(titles) }

// OmitIfAll leaves a column out of the table if all of its cells have this value.
func (g *Grid) OmitIfAll(title, value string) {
	g.usualValues = append(g.usualValues, [2]string{title, cmp.Or(value, "-")})
}

func (g *Grid) omitColumns() {
	for _, column := range g.usualValues {
		i := slices.Index(g.titles, column[0])
		if i < 0 || slices.ContainsFunc(g.rows, func(row []string) bool { return row[i] != column[1] }) {
			continue
		}
		g.titles = slices.Delete(g.titles, i, i+1)
		g.rows = Each(g.rows, func(row []string) []string { return slices.Delete(row, i, i+1) })
	}
}

func (g *Grid) Row(cells ...any) {
	if g.visit != nil {
		g.visit(g.titles, cellTexts(cells))
		return
	}
	g.rows = append(g.rows, cellTexts(cells))
}

func cellTexts(cells []any) []string {
	return Each(cells, func(cell any) string { return cmp.Or(OneLine(fmt.Sprint(cell)), "-") })
}

// Note ends a table and adds a line without columns.
func (g *Grid) Note(format string, args ...any) {
	_ = g.Flush()
	if !g.rowsOnly {
		fmt.Fprintln(g.w, strings.Join(Wrap(OneLine(fmt.Sprintf(format, args...)), g.Width), "\n"))
		_ = g.w.Flush()
	}
}

// Flush prints the table. It also returns the errors of earlier writes.
func (g *Grid) Flush() error {
	g.omitColumns()
	titles := g.titles
	rows := g.rows
	g.titles = nil
	g.rows = nil
	switch {
	case g.namesOnly:
		g.printNames(rows)
	case g.Width > 0:
		t := Fit(titles, rows, g.Width)
		t.Print(g.w, !g.rowsOnly)
		if len(t.hidden) > 0 {
			g.Note("(--output wide adds %s)", strings.Join(t.hidden, ", "))
		}
	default:
		w := tabwriter.NewWriter(g.w, 0, 0, ColumnGap, ' ', 0)
		if titles != nil && !g.rowsOnly {
			fmt.Fprintln(w, strings.Join(titles, "\t"))
		}
		for _, row := range rows {
			fmt.Fprintln(w, strings.Join(row, "\t"))
		}
		_ = w.Flush()
	}
	return g.w.Flush()
}

func (g *Grid) printNames(rows [][]string) {
	last := ""
	for _, row := range rows {
		if name := strings.Join(row[:g.NameCells], "/"); name != last {
			fmt.Fprintln(g.w, name)
			last = name
		}
	}
}
