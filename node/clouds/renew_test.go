//go:build integration

package clouds

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// The controller's clock is ahead of the signer's.
func testRenewal(t *testing.T, s *scene) {
	t.Helper()
	var ahead atomic.Int64
	s.lead(func(c *Config) {
		c.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) { c.ExpirationSeconds = 3600 })
	s.instantiate("c")
	s.awaitUp("c")
	first := s.row("c", 0)
	require.Empty(t, first.GetCode())
	end := time.UnixMilli(first.GetNotAfterWallMs())
	due := time.Until(renewAt(first))
	require.Positive(t, due)
	require.Less(t, due, time.Until(end))

	ahead.Store(int64(time.Until(end) - 10*time.Minute))
	s.eventually(func() bool { return s.row("c", 0).GetSerial() != first.GetSerial() }, "c", "it should be renewed")
	second := s.row("c", 0)
	require.EqualValues(t, 2, second.GetRound())
	require.Greater(t, time.Until(renewAt(second)), time.Duration(ahead.Load()),
		"by this clock it was due when it arrived")
	require.Equal(t, first.GetGeneration(), second.GetGeneration())
	require.Equal(t, fsmpb.CloudState_CLOUD_STATE_INSTANTIATED, s.get("c").GetState())
	requireUser(t, s.user("c", 0), s.get("c").GetKey().GetCommonName())
}
