package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
)

func TestKeyIsHiddenFromItsPodWithATokenForAnotherPool(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	key := c.View().Key(c.View().Allocation("ns", "files").GetKeys()[0])
	for pool, isListed := range map[string]bool{"default": true, "other": false} {
		e := &Evaluator{sources: &facts.Sources{}, caller: c.TokenOfPod(t, "ns", "files", pool)}
		e.View = c.View()
		require.Equal(t, isListed, e.listsKey(key), pool)
	}
}
