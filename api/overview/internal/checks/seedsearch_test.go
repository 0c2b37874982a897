package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

func TestSeedIsReportedOnlyIfItCannotBeSearched(t *testing.T) {
	t.Parallel()
	c := &factstest.Cluster{State: fsmtest.New("c")}
	c.RaiseFeatureLevel()
	c.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("k")}))
	reported := func(withoutExecution bool) []Item {
		f := c.Facts(facts.Report{WithoutExecution: withoutExecution})
		f.Network = "hoodi"
		return itemsOf(t, &seedSearch, f)
	}
	require.Empty(t, reported(true), "there is no seed")

	c.Must(fsmpb.NewCommand(&fsmpb.InstallSeed{Sealed: []byte{0, 0, 0, 1, 1}, Fingerprint: "f"}))
	require.Len(t, reported(true), 1)
	require.Empty(t, reported(false), "the leader can search")

	c.Must(fsmpb.NewCommand(&fsmpb.AdoptKeys{Search: &fsmpb.SeedSearch{
		ChainId: 5, GenesisHash: make([]byte, 32), Contract: make([]byte, 20), Done: true,
	}}))
	require.Empty(t, reported(true), "an earlier leader has searched")
}
