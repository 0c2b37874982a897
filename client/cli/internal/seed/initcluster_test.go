package seed

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestInitPromisesNoSearchWithoutAnExecutionClient(t *testing.T) {
	t.Parallel()
	require.Equal(t, SearchNote, searchNoteFor(wire.SeedStatus{}))
	note := searchNoteFor(wire.SeedStatus{DepositsUnseen: true})
	require.Contains(t, note, "only the genesis validators")
}
