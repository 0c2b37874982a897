package operation

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/internal/problem"
)

func TestConcurrentProfilesAreRejected(t *testing.T) {
	t.Parallel()
	s := &Service{profileSlots: make(chan struct{}, 1)}
	require.NoError(t, s.beginProfile())
	var p *problem.Problem
	require.ErrorAs(t, s.beginProfile(), &p)
	require.Equal(t, problem.Overloaded, p.Kind)
	<-s.profileSlots
	require.NoError(t, s.beginProfile())
}
