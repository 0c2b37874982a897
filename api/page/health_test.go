package page

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview"
)

func TestPageReadsNoHealthWithoutSignIn(t *testing.T) {
	t.Parallel()
	withoutOverview := &viewRequest{call: &httpserver.Call{}}
	var health healthIndex
	require.NotPanics(t, func() { health = withoutOverview.healthOf(overview.Filter{}) })
	require.Empty(t, health)
}
