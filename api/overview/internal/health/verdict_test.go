package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/internal/grid"
	"github.com/keysteward/keysteward/api/wire"
)

func TestSharedPoolStandsForItsPodsOnlyWhileOneIsLeft(t *testing.T) {
	t.Parallel()
	object := func(kind wire.ObjectKind, name, pool string, state wire.HealthState) grid.Object {
		return grid.Object{ObjectHealth: wire.ObjectHealth{
			Kind: kind, Name: name, Pool: pool, Shared: true, Health: wire.Health{State: state},
		}}
	}
	e := &Evaluator{caller: &access.Caller{Role: access.RoleViewer}}
	for twin, want := range map[wire.HealthState]string{
		wire.HealthStateWorking: "", wire.HealthStateFailing: "Not all pods work",
	} {
		require.Equal(t, want, e.ValidatorConcern([]grid.Object{
			object(wire.ObjectKindPool, "main", "", wire.HealthStateWorking),
			object(wire.ObjectKindPod, "a", "main", wire.HealthStateFailing),
			object(wire.ObjectKindPod, "b", "main", twin),
			object(wire.ObjectKindPod, "c", "other", wire.HealthStateWorking),
		}), twin)
	}
}
