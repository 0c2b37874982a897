package keys

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// keyTable is a CSV file with a column "pubkey", as the web page exports it and as a spreadsheet saves it again.
type keyTable struct {
	rows   *csv.Reader
	column int
}

// findKeyTable returns nil unless the first row is the header of such a table.
func findKeyTable(text string) *keyTable {
	if !namesColumn(text) {
		return nil
	}
	if strings.HasPrefix(text, "sep=") {
		text = "#" + text // This is Excel's name for the separator. As a comment, it still counts in line numbers.
	}
	for _, separator := range ",;\t" {
		t := &keyTable{rows: csv.NewReader(strings.NewReader(text))}
		t.rows.Comma = separator
		t.rows.Comment = '#'
		t.rows.FieldsPerRecord = -1
		header, err := t.nextRow()
		t.column = slices.IndexFunc(header, func(name string) bool { return strings.EqualFold(strings.TrimSpace(name), "pubkey") })
		if err != nil || t.column < 0 {
			continue
		}
		if t.column > 0 {
			t.rows.Comment = 0 // A row can begin with a cell such as "#1".
		}
		return t
	}
	return nil
}

// namesColumn reports whether the text begins as a table can. Parsing a list of one long line as CSV would need many times its size.
func namesColumn(text string) bool {
	const maxHeader = 1 << 20
	return strings.Contains(strings.ToLower(text[:min(len(text), maxHeader)]), "pubkey")
}

// nextRow skips rows whose cells are all empty.
func (t *keyTable) nextRow() ([]string, error) {
	for {
		row, err := t.rows.Read()
		if err != nil || strings.TrimSpace(strings.Join(row, "")) != "" {
			return row, err
		}
	}
}

// addKeys accepts only whole public keys, because a number in that column has probably slipped in from another one.
func (t *keyTable) addKeys(ctx context.Context, list *keyList, label string) error {
	for ctx.Err() == nil {
		row, err := t.nextRow()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return kit.Usagef("%s: %w", label, err)
		}
		line, _ := t.rows.FieldPos(0)
		text := ""
		if t.column < len(row) {
			text = strings.ToLower(strings.TrimSpace(row[t.column]))
		}
		if _, err := validator.ParsePublicKey(text); err != nil {
			return kit.Usagef("%s, line %d, column pubkey: %w; give the whole key, or delete the row", label, line, withoutCharacter(err, text))
		}
		if _, err := list.add(text); err != nil {
			return kit.Usagef("%s: %w", label, err)
		}
	}
	return fmt.Errorf("read the list of keys: %w", ctx.Err())
}
