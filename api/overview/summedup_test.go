package overview

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
)

func TestPodStaysSummedUpWhileNoStoppedPoolIsHidden(t *testing.T) {
	t.Parallel()
	s := newScene()
	waitForSources(s)
	hidden := item{kind: attention.KeysUnserved, object: "all"}
	listed := item{kind: attention.PoolStopped, object: "default"}
	s.own = append(s.own, hidden, listed)
	pod := item{kind: attention.DutiesMissed, object: "ns/files", summedUpFor: hasPool("default")}
	require.Nil(t, s.list(pod, access.Caller{}))
}

func TestHiddenPoolUnfoldsOnlyMissedDuties(t *testing.T) {
	t.Parallel()
	s := newScene()
	waitForSources(s)
	s.own = append(s.own, item{kind: attention.PoolStopped, object: "all"})
	pause := item{kind: attention.SigningPaused, object: "key 0xab", summedUpFor: hasPool("all")}
	require.Nil(t, s.list(pause, access.Caller{}))
}
