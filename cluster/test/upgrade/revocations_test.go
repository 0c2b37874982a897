//go:build integration

package upgrade

import (
	"path/filepath"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

// These name what the recorded cluster took back between its first backup and the restore of it.
const (
	narrowedPool     = "narrowed"
	removedNamespace = "removed"
	deletedPool      = "deleted-after-backup"
	revokedToken     = "revoked-after-backup"
)

func (c *cluster) network() wire.Network {
	network := wire.Network{
		ChainID:               int64(c.chain.ChainID()),
		GenesisValidatorsRoot: c.nodes.Beacon().GenesisValidatorsRoot,
	}
	if c.from.knowsGenesis() {
		network.GenesisTime = c.nodes.Beacon().GenesisTime
	}
	return network
}

// requireNetwork requires that the data still belongs to the recorded network.
func (c *cluster) requireNetwork() {
	c.t.Helper()
	now, err := c.client.Cluster(c.t.Context())
	require.NoError(c.t, err)
	require.Equal(c.t, c.network(), now.Network)
}

// requireRevocations requires that what a restore of the released version withheld is still
// disputed, and grants nothing.
func (c *cluster) requireRevocations(clouds ...string) {
	t := c.t
	t.Helper()
	restore, err := c.client.Restore(t.Context())
	require.NoError(t, err)
	disputed := map[string][]string{}
	for _, d := range restore.Disputes {
		disputed[d.Kind] = append(disputed[d.Kind], d.Name)
	}
	require.ElementsMatch(t, []string{narrowedPool, deletedPool}, disputed["pool"])
	require.ElementsMatch(t, clouds, disputed["cloud"])
	require.Len(t, disputed["token"], 1)

	for _, pool := range disputed["pool"] {
		request := wire.AllocationRequest{
			Namespace: removedNamespace, Pod: "barred", PodUID: "barred-uid", Keys: 1, Pool: pool,
		}
		_, _, err = c.client.Allocate(t.Context(), request, 0)
		require.ErrorContains(t, err, "namespace", pool)
	}
	_, err = c.clientWith(filepath.Join(c.dir, revokedToken+".token")).Pools(t.Context())
	require.True(t, client.IsType(err, client.TypeUnauthenticated), "%v", err)
}
