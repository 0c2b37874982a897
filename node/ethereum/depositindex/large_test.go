//go:build integration && !race

package depositindex

import "testing"

func TestIndexLimitsRequestsOnALongerChain(t *testing.T) {
	t.Parallel()
	testRequestLimits(t, 1200)
}
