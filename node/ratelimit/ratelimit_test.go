package ratelimit

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBucketsAreBounded(t *testing.T) {
	t.Parallel()
	b := New(1, 5)
	now := time.Now()
	for i := range maxBuckets + 1000 {
		require.Zero(t, b.Take(strconv.Itoa(i), now))
	}
	require.Equal(t, maxBuckets, b.Len())
}
