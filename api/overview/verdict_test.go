package overview

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
)

func TestSharedPoolStandsForItsPodsOnlyWhileOneIsLeft(t *testing.T) {
	t.Parallel()
	object := func(kind wire.ObjectKind, name, pool string, state wire.HealthState) judgedObject {
		return judgedObject{ObjectHealth: wire.ObjectHealth{
			Kind: kind, Name: name, Pool: pool, Shared: true, Health: wire.Health{State: state},
		}}
	}
	e := &healthEvaluator{caller: &access.Caller{Role: access.RoleViewer}}
	for twin, want := range map[wire.HealthState]string{
		wire.HealthStateWorking: "", wire.HealthStateFailing: "Not all pods work",
	} {
		require.Equal(t, want, e.validatorConcern([]judgedObject{
			object(wire.ObjectKindPool, "main", "", wire.HealthStateWorking),
			object(wire.ObjectKindPod, "a", "main", wire.HealthStateFailing),
			object(wire.ObjectKindPod, "b", "main", twin),
			object(wire.ObjectKindPod, "c", "other", wire.HealthStateWorking),
		}), twin)
	}
}

func TestChanceExplainsAFewLosses(t *testing.T) {
	t.Parallel()
	for expected, mostLost := range map[int]int{2: 1, 5: 2, 24: 3, 500: 11, 100_000: 2001} {
		require.False(t, isBeyondChance(expected, expected), expected)
		require.False(t, isBeyondChance(expected-mostLost, expected), expected)
		require.True(t, isBeyondChance(expected-mostLost-1, expected), expected)
	}
	require.False(t, isBeyondChance(0, 0))
	require.False(t, isBeyondChance(0, 1))
}
