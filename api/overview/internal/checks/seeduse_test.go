package checks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
)

func TestSeedUseIsCriticalForADayWhoeverLeads(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	require.Empty(t, itemsOf(t, &seedUse, c.Facts()))
	at := time.Now()
	f := c.Facts(
		facts.Report{},
		facts.Report{SeedUse: &deposits.SeedUse{Keys: 2, Key: "0xbb", Place: "transaction 0x2", At: at}},
		facts.Report{SeedUse: &deposits.SeedUse{Keys: 1, Key: "0xaa", At: at.Add(-48 * time.Hour)}},
	)
	f.Cluster.Members[1].State = wire.MemberStateUnreachable
	f.At = at.Add(24 * time.Hour)
	it := onlyItemOf(t, &seedUse, f)
	require.Equal(t, wire.SeverityCritical, it.Kind.Severity)
	require.Equal(t, at, it.Since)
	require.Regexp(t, "2 keys .* 0xbb in transaction 0x2.* replayed", it.Text)
	require.False(t, it.isListedFor(c.ViewerOfPool(t, "default")))
	f.At = f.At.Add(time.Second)
	require.Empty(t, itemsOf(t, &seedUse, f))
}
