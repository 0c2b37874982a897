package overview

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/api/wire"
)

func TestHealthIsHiddenFromAVisitorWithoutSignIn(t *testing.T) {
	t.Parallel()
	view := factstest.New().View()
	key := view.Key(view.Allocation("ns", "files").GetKeys()[0])
	var s Service
	require.Empty(t, s.Health(access.Caller{}, Filter{}))
	require.Equal(t,
		wire.Health{State: wire.HealthStateUnknown, Reason: "Sign in to see its health."},
		s.HealthOfKey(access.Caller{}, view, key))
}
