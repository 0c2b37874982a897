package ratelimit

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestQuotaIsPerName(t *testing.T) {
	t.Parallel()
	q := NewQuota(10)
	release, ok := q.Take("flood", 6)
	require.True(t, ok)
	_, ok = q.Take("flood", 5)
	require.False(t, ok)
	other, ok := q.Take("other", 10)
	require.True(t, ok)
	other()
	release()
	require.Empty(t, q.used)
}

func TestSlotsArePerName(t *testing.T) {
	t.Parallel()
	s := NewSlots(1)
	leave, err := s.Enter(t.Context(), "flood")
	require.NoError(t, err)
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = s.Enter(gone, "flood")
	require.ErrorIs(t, err, context.Canceled)
	other, err := s.Enter(t.Context(), "other")
	require.NoError(t, err)
	other()
	leave()
	require.Empty(t, s.byKey)
}

func TestPodsAreLimitedAloneAndTogether(t *testing.T) {
	t.Parallel()
	p := NewPods(1, 2, 3)
	now := time.Now()
	allowed := func(credential string, name func(int) string) (n int) {
		for i := range 100 {
			if p.Take(credential, "ns", name(i), now) == 0 {
				n++
			}
		}
		return n
	}
	require.Equal(t, 2, allowed("shared", func(int) string { return "flood" }))
	require.Equal(t, 4, allowed("shared", strconv.Itoa), "what the first pod has left of the credential's allowance")
	require.Equal(t, 2, allowed("other", func(int) string { return "flood" }))
}
