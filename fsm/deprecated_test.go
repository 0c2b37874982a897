package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestDeprecatedCanReturnReadsOnlyTheKey(t *testing.T) {
	t.Parallel()
	require.True(t, fsm.CanReturn(&fsmpb.Key{RetiredReason: fsm.RetiredExported}))
	require.True(t, fsm.CanReturn(&fsmpb.Key{RetiredReason: fsm.RetiredForeign}))
	require.True(t, fsm.CanReturn(&fsmpb.Key{RetiredReason: fsm.RetiredOperator, Imported: true}))
	require.False(t, fsm.CanReturn(&fsmpb.Key{RetiredReason: fsm.RetiredOperator}))
	require.False(t, fsm.CanReturn(&fsmpb.Key{Imported: true}))
	require.False(t, fsm.CanReturn(nil))
}
