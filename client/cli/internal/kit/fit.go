package kit

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/rivo/uniseg"
)

// optionalColumns lists the columns that are hidden if a table is too wide. They are hidden in this
// order until the table fits.
var optionalColumns = []string{
	"UID", "FENCE", "RAFT", "API", "FROM", "CREATED", "BY", "ISSUER", "HOSTS", "TRANSACTION", "PLANNED",
	"AUTHORITY", "REGISTERED", "USER ENDPOINT", "USERS GET", "LABELS", "EXPIRATION", "KEY", "RENEWS AT", "DESCRIPTION",
}

// longHex matches public keys and hashes. It does not match addresses: users send money to those,
// so they are never abbreviated.
var longHex = regexp.MustCompile(`(0x[0-9a-f]{10})[0-9a-f]{54,}`)

// Abbreviated shortens public keys to a prefix that all commands accept.
func Abbreviated(text string) string {
	if !strings.Contains(text, "0x") {
		return text
	}
	return longHex.ReplaceAllString(text, "$1…")
}

// datePart matches the date at the start of a timestamp. A line break is allowed after the date.
var datePart = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)T`)

// narrowestText is the preferred minimum width of a column with wrapped sentences. Narrower text is
// hard to read.
const narrowestText = 20

// fittedTable is a table whose columns are sized to fit the width of a terminal.
type fittedTable struct {
	titles []string
	rows   [][]string
	width  int
	// widths has the width of each column. A width of 0 hides the column.
	widths []int
	// hidden has the titles of the hidden columns.
	hidden []string
	// below means that the last column is printed on a line of its own, below its row.
	below bool
}

// Fit narrows a table to the given width. It takes these steps in order until the table fits:
// abbreviate keys, hide optional and empty columns, wrap the last column or move it below its row,
// and wrap the widest columns. Fit modifies the rows in place.
func Fit(titles []string, rows [][]string, width int) *fittedTable {
	t := &fittedTable{titles: titles, rows: rows, width: width}
	t.measure()
	if t.excess() <= 0 {
		return t
	}
	if titles != nil {
		for i, row := range rows {
			rows[i] = Each(row, func(cell string) string { return datePart.ReplaceAllString(Abbreviated(cell), "$1 ") })
		}
		t.measure()
		t.hideOptional()
	}
	last := len(t.widths) - 1
	switch left := t.widths[last] - t.excess(); {
	case t.excess() <= 0:
	case titles == nil:
		t.widths[last] = max(left, narrowestText)
		return t
	case left >= narrowestText:
		t.widths[last] = left
	case titles[len(titles)-1] == "DETAIL" || titles[len(titles)-1] == "REASON":
		t.widths[last] = 0
		t.below = true
	}
	for t.excess() > 0 && slices.Max(t.widths) > 2 {
		t.widths[t.nextToNarrow()]--
	}
	return t
}

func (t *fittedTable) measure() {
	t.widths = Each(t.titles, uniseg.StringWidth)
	for _, row := range t.rows {
		for i, cell := range row {
			if i == len(t.widths) {
				t.widths = append(t.widths, 0)
			}
			t.widths[i] = max(t.widths[i], uniseg.StringWidth(cell))
		}
	}
}

func (t *fittedTable) excess() int {
	sum := -ColumnGap
	for _, width := range t.widths {
		if width > 0 {
			sum += width + ColumnGap
		}
	}
	return sum - t.width
}

// hideOptional hides optional and empty columns until the table fits. Hiding a wide column can make
// room for a narrow one that was hidden earlier, so hideOptional then restores every column that
// fits again.
func (t *fittedTable) hideOptional() {
	full := slices.Clone(t.widths)
	var empty []string
	for i, title := range t.titles {
		if !slices.ContainsFunc(t.rows, func(row []string) bool { return i < len(row) && row[i] != "-" }) {
			empty = append(empty, title)
		}
	}
	for _, title := range slices.Concat(optionalColumns, empty) {
		if i := slices.Index(t.titles, title); i > 0 && t.excess() > 0 {
			t.widths[i] = 0
		}
	}
	for i, title := range t.titles {
		switch {
		case t.widths[i] > 0:
		case t.excess()+full[i]+ColumnGap <= 0:
			t.widths[i] = full[i]
		default:
			t.hidden = append(t.hidden, title)
		}
	}
}

// nextToNarrow returns the index of the column to narrow next, usually the widest. It prefers to
// leave the first column up to half of the table's width, because users copy names from that
// column.
func (t *fittedTable) nextToNarrow() int {
	if others := t.widths[1:]; len(others) > 0 && t.widths[0] <= t.width/2 && slices.Max(others) > narrowestText/2 {
		return 1 + slices.Index(others, slices.Max(others))
	}
	return slices.Index(t.widths, slices.Max(t.widths))
}

func (t *fittedTable) Print(w io.Writer, withTitles bool) {
	if withTitles && t.titles != nil {
		t.printRow(w, t.titles)
	}
	for _, row := range t.rows {
		t.printRow(w, row)
		if text := row[len(row)-1]; t.below && text != "-" {
			const indent = "    "
			fmt.Fprintln(w, indent+strings.Join(wrapAnywhere(text, t.width-len(indent)), "\n"+indent))
		}
	}
}

func (t *fittedTable) printRow(w io.Writer, row []string) {
	split := wrapAnywhere
	if t.titles == nil {
		// When a single object is shown, long words such as its public key stay whole, so that they
		// can be copied.
		split = Wrap
	}
	var lines []string
	start := 0
	for i, cell := range row {
		if t.widths[i] == 0 {
			continue
		}
		for n, part := range split(cell, t.widths[i]) {
			if n == len(lines) {
				lines = append(lines, "")
			}
			lines[n] = Padded(lines[n], start) + part
		}
		start += t.widths[i] + ColumnGap
	}
	fmt.Fprintln(w, strings.Join(lines, "\n"))
}
