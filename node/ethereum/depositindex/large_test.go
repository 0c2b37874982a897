//go:build integration && !race

package depositindex

import (
	"testing"
	"testing/synctest"
)

func TestIndexLimitsRequestsOnALongerChain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		testRequestLimits(t, 1200)
	})
}
