package fsm

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

func TestRestoreHasARuleForEveryTableAndField(t *testing.T) {
	t.Parallel()
	for _, declared := range tables {
		rule := declared.restore
		require.NotZero(t, rule.rows, "table %s has no rule for restores", declared.name)
		if rule.fields == nil {
			continue
		}
		var names []string
		fields := declared.message.Descriptor().Fields()
		for i := range fields.Len() {
			names = append(names, string(fields.Get(i).Name()))
		}
		listed := strings.Fields(strings.Join(slices.Collect(maps.Values(rule.fields)), " "))
		require.ElementsMatch(t, names, listed, "the fields of table %s in tables.go", declared.name)
	}
}

// requireRestoreRules checks each table and field whose rule takes it whole from the backup or from
// the discarded state, or drops it.
func requireRestoreRules(t require.TestingT, backup, discarded, restored *View) {
	sources := map[restorePolicy]*View{fromBackup: backup, fromDiscarded: discarded, dropped: New().View()}
	for _, declared := range tables {
		rule := declared.restore
		untyped := table[proto.Message]{declared}
		rowsOf := func(v *View) []proto.Message { return v.messagesOf(declared) }
		if source := sources[rule.rows]; source != nil {
			require.True(t, slices.EqualFunc(rowsOf(source), rowsOf(restored), proto.Equal), "table %s", declared.name)
		}
		if rule.fields == nil {
			continue
		}
		for _, row := range rowsOf(restored) {
			_, id, err := declared.schema.Indexes[indexID].Indexer.FromObject(row)
			require.NoError(t, err)
			requireFields(t, row, rowByID(backup.txn, untyped, id), rule.fields[fromBackup])
			requireFields(t, row, rowByID(discarded.txn, untyped, id), rule.fields[fromDiscarded])
			requireFields(t, row, row.ProtoReflect().New().Interface(), rule.fields[dropped])
		}
	}
}

func requireFields(t require.TestingT, row, source proto.Message, names string) {
	if source == nil {
		return
	}
	for name := range strings.FieldsSeq(names) {
		field := row.ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(name))
		require.True(t, row.ProtoReflect().Get(field).Equal(source.ProtoReflect().Get(field)), "field %s",
			field.FullName())
	}
}
