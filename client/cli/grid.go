package cli

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// columnGap is the number of spaces between columns.
const columnGap = 2

// grid prints tables with aligned columns, and lines between them. It removes characters that could
// control a terminal, because texts come from servers.
type grid struct {
	w         *bufio.Writer
	width     int  // that tables must fit; 0 prints everything, as scripts expect it
	rowsOnly  bool // without titles and notes
	namesOnly bool
	nameCells int                        // the first cells of a row, which are its name
	visit     func(titles, row []string) // if set, it gets the rows instead

	titles []string
	rows   [][]string
}

func newGrid(w io.Writer) *grid { return &grid{w: bufio.NewWriter(w), nameCells: 1} }

// header sets the titles of the next rows. Rows without titles are pairs of a name and a value.
func (g *grid) header(titles ...any) { g.titles = cellTexts(titles) }

func (g *grid) row(cells ...any) {
	if g.visit != nil {
		g.visit(g.titles, cellTexts(cells))
		return
	}
	g.rows = append(g.rows, cellTexts(cells))
}

func cellTexts(cells []any) []string {
	return each(cells, func(cell any) string { return cmp.Or(oneLine(fmt.Sprint(cell)), "-") })
}

// note ends a table and adds a line without columns.
func (g *grid) note(format string, args ...any) {
	_ = g.flush()
	if !g.rowsOnly {
		fmt.Fprintln(g.w, strings.Join(wrap(oneLine(fmt.Sprintf(format, args...)), g.width), "\n"))
		_ = g.w.Flush()
	}
}

// flush prints the table. It also returns the errors of earlier writes.
func (g *grid) flush() error {
	titles, rows := g.titles, g.rows
	g.titles, g.rows = nil, nil
	switch {
	case g.namesOnly:
		g.printNames(rows)
	case g.width > 0:
		t := fit(titles, rows, g.width)
		t.print(g.w, !g.rowsOnly)
		if len(t.hidden) > 0 {
			g.note("(--output wide adds %s)", strings.Join(t.hidden, ", "))
		}
	default:
		w := tabwriter.NewWriter(g.w, 0, 0, columnGap, ' ', 0)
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

func (g *grid) printNames(rows [][]string) {
	last := ""
	for _, row := range rows {
		if name := strings.Join(row[:g.nameCells], "/"); name != last {
			fmt.Fprintln(g.w, name)
			last = name
		}
	}
}
