package faults

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBlockPodsSilencesOneSigner(t *testing.T) {
	t.Parallel()
	links := newEchoingMembers(t, 2, true)
	lost := links.call(t, "127.0.0.1", 0)
	requireReceived(t, lost, "0")
	heal, err := Cluster{PodLinks: links}.BlockPods(0).Inject(t.Context())
	require.NoError(t, err)
	send(t, lost, "late")
	requireSilence(t, lost)
	requireSilence(t, links.call(t, "127.0.0.1", 0))
	requireReceived(t, links.call(t, "127.0.0.1", 1), "1")
	require.NoError(t, heal(t.Context()))
	requireReceived(t, lost, "late")
}
