package keys

import (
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

// nextRow skips rows whose cells are all empty.
func (t *keyTable) nextRow() ([]string, error) {
	for {
		row, err := t.rows.Read()
		if err != nil || strings.TrimSpace(strings.Join(row, "")) != "" {
			return row, err
		}
	}
}

// keys accepts only whole public keys, because a number in that column has probably slipped in from another one.
func (t *keyTable) keys(label string) (names []keyName, err error) {
	for {
		row, err := t.nextRow()
		if errors.Is(err, io.EOF) {
			return names, nil
		}
		if err != nil {
			return nil, kit.Usagef("%s: %w", label, err)
		}
		line, _ := t.rows.FieldPos(0)
		name := keyName{where: fmt.Sprintf("%s, line %d", label, line)}
		if t.column < len(row) {
			name.text = strings.ToLower(strings.TrimSpace(row[t.column]))
		}
		if _, err := validator.ParsePublicKey(name.text); err != nil {
			return nil, kit.Usagef("%s, column pubkey: %w; give the whole key, or delete the row", name.where, withoutCharacter(err, name.text))
		}
		names = append(names, name)
	}
}
