package clouds

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestWaitEndsWhenOnlyAnAdoptionIsMissing(t *testing.T) {
	t.Parallel()
	refused := wire.CloudClusterStatus{Step: wire.CloudStepApply, Reason: wire.WaitReason{Code: "namespace-not-owned"}}
	ready := wire.CloudClusterStatus{Step: wire.CloudStepReady, Ready: true}
	pending := wire.CloudClusterStatus{Step: wire.CloudStepApply}
	settled := func(clusters ...wire.CloudClusterStatus) bool {
		return isSettled(wire.LogicalCloudStatus{State: wire.CloudStateInstantiating, Clusters: clusters})
	}
	require.True(t, settled(refused, ready))
	require.False(t, settled(refused, pending))
	require.False(t, settled(ready))
}
