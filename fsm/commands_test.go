package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestCommandTableHasEveryCommand(t *testing.T) {
	t.Parallel()
	fields := (&fsmpb.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range fields.Len() {
		c := &fsmpb.Command{}
		c.ProtoReflect().Mutable(fields.Get(i))
		_, name, row := commandOf(c)
		require.NotNil(t, row.handle, "add %s to commands.go", name)
		require.LessOrEqual(t, row.level, uint32(FeatureLevel), name)
	}
	require.Len(t, commands, fields.Len(), "two commands share a message")
}
