//go:build integration && !race

package depositindex

import (
	"testing"

	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestIndexLimitsRequestsOnALongerChain(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		testRequestLimits(t, 1200)
	})
}
