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
	require.Equal(t, slices.Sorted(maps.Keys(schema().Tables)), slices.Sorted(maps.Keys(restoreRules)))
	r := newReplica(t)
	r.addFreeKeys(1)
	r.putPool("a")
	for table, rule := range restoreRules {
		if rule.fields == nil {
			continue
		}
		var names []string
		fields := lowestRow[proto.Message](r.View().txn, table, indexID).ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			names = append(names, string(fields.Get(i).Name()))
		}
		declared := strings.Fields(strings.Join(slices.Collect(maps.Values(rule.fields)), " "))
		require.ElementsMatch(t, names, declared, "the fields of table %s in restore_rules.go", table)
	}
}

// requireRestoreRules checks each table and field whose rule takes it whole from the backup or from
// the discarded state, or drops it.
func requireRestoreRules(t require.TestingT, backup, discarded, restored *View) {
	sources := map[restorePolicy]*View{fromBackup: backup, fromDiscarded: discarded, dropped: New().View()}
	for name, table := range schema().Tables {
		rule := restoreRules[name]
		rowsOf := func(v *View) []proto.Message { return collectRows(rowsFrom[proto.Message](v.txn, name, nil)) }
		if source := sources[rule.rows]; source != nil {
			require.True(t, slices.EqualFunc(rowsOf(source), rowsOf(restored), proto.Equal), "table %s", name)
		}
		if rule.fields == nil {
			continue
		}
		for _, row := range rowsOf(restored) {
			_, id, err := table.Indexes[indexID].Indexer.FromObject(row)
			require.NoError(t, err)
			requireFields(t, row, rowByID[proto.Message](backup.txn, name, id), rule.fields[fromBackup])
			requireFields(t, row, rowByID[proto.Message](discarded.txn, name, id), rule.fields[fromDiscarded])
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
