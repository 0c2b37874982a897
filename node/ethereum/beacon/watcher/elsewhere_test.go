package watcher

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestAllKeysThatSignElsewhereArePaused(t *testing.T) {
	t.Parallel()
	const keys = 5*findingsPerCommand + 1
	w := newWatched(t, keys)
	w.confirm(false)
	w.onChain = func(_, index uint64) bool { return index > 0 }
	w.until(14)
	require.Len(t, w.paused(), keys-1)
	require.NotContains(t, w.paused(), uint64(0))
	records := slices.DeleteFunc(slices.Collect(w.View().Audit(0)), func(a *fsmpb.Audit) bool {
		return auditaction.Named(a.GetAction()) != auditaction.SigningPause
	})
	require.Len(t, records, 5, "one for each command")
}

func TestOnlyAFindingEndsWithItsPool(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 3)
	w.confirm(false)
	restore := w.backUp()
	w.allocate("files", 1)
	w.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: [][]byte{keyAt(1)}, Reason: "operator", Force: true}))
	w.onChain = always
	w.until(14)
	restore()
	require.Equal(t, []uint64{0, 1, 2}, w.paused())
	var ends []bool
	for p := range w.View().Pauses() {
		ends = append(ends, w.View().EndsWithItsPool(p))
	}
	require.Equal(t, []bool{false, false, true}, ends)
}
