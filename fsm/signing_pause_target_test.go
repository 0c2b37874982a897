package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestPauseTargetIsParsedFromItsName(t *testing.T) {
	t.Parallel()
	p := &fsmpb.Pod{Namespace: "in", Name: "pool"}
	for _, target := range append(TargetsOfPod(p, "a in pool b"), KeyTarget([]byte{1})) {
		name := TargetName(target)
		require.True(t, proto.Equal(target, ParseTarget(name)), name)
	}
	require.Equal(t, fsmpb.PauseTarget_SCOPE_UNSPECIFIED, ParseTarget("everything").GetScope())
}
