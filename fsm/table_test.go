package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachTableHasItsOwnNamePlaceAndKindOfRecord(t *testing.T) {
	t.Parallel()
	require.Len(t, schema().Tables, len(tables), "two tables have one name")
	require.Len(t, tablesByRecord, len(tables), "two tables have rows of one type")
	for i, later := range tables[1:] {
		require.Less(t, tables[i].place, later.place, "the places of %s and %s", tables[i].name, later.name)
	}
	for i := range recordFields.Len() {
		field := recordFields.Get(i)
		isRow := field.Number() != headerRecord && field.Number() != trailerRecord
		require.Equal(t, isRow, tablesByRecord[field.Number()] != nil, "a table for the record %s", field.Name())
	}
}
