package conditions

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
)

func TestEndingOrMovingPartOfAConsolidationWarns(t *testing.T) {
	t.Parallel()
	z := &statetest.Izar{State: fsmtest.New("c")}
	z.RaiseFeatureLevel()
	z.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("k")}))
	target, source := z.AddValidator("", 1), z.AddValidator("", 1)
	z.Register(target, 64)
	codes := func(op Operation, pubkey []byte, movesAlong ...[]byte) (codes []string) {
		f := Recorded(z.View(), z.View().Key(pubkey))
		if op == Move {
			f.Destination = "other"
			f.Moving = map[string]bool{string(slices.Concat(movesAlong...)): true}
		}
		for _, found := range Check(op, f) {
			if strings.HasPrefix(found.Code, "izar-") {
				require.Equal(t, Warn, found.Decision)
				codes = append(codes, found.Code)
			}
		}
		return codes
	}
	require.Empty(t, codes(Exit, target))

	z.Consolidate(source, target)
	for _, op := range []Operation{Exit, ExitRequest, Source, Export, Retire, TopUp} {
		require.Equal(t, []string{"izar-target"}, codes(op, target), op)
	}
	require.Empty(t, codes(Exit, source))
	require.Equal(t, []string{"izar-source"}, codes(Export, source))
	require.Equal(t, []string{"izar-split"}, codes(Move, target))
	require.Equal(t, []string{"izar-split"}, codes(Move, source))
	require.Empty(t, codes(Move, target, source))
	require.Empty(t, codes(Move, source, target))

	z.SetStatus(source, "active_exiting")
	require.Empty(t, codes(Exit, target))
}
