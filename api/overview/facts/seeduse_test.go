package facts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/deposits"
)

func TestMembersPassOnTheSeedUseForADay(t *testing.T) {
	t.Parallel()
	own := &deposits.SeedUse{At: time.Now().Add(-48 * time.Hour)}
	r := NewReports(func() Report { return Report{SeedUse: own} }, nil)
	hear := func(age time.Duration) *deposits.SeedUse {
		heard := &deposits.SeedUse{At: time.Now().Add(-age)}
		r.last.Store(&map[string]MemberReport{"b": {Report: Report{SeedUse: heard}}})
		return heard
	}
	recent := hear(23 * time.Hour)
	require.Same(t, recent, r.ownReport().SeedUse)
	hear(25 * time.Hour)
	require.Same(t, own, r.ownReport().SeedUse)
}
