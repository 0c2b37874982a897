//go:build integration

package upgrade

import (
	"log/slog"
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

// Each of these names a pool and its pod.
const (
	// losing got three keys, and lost one of them.
	losing = "losing"
	// returning asks for the only key of its pool, whose retirement was undone.
	returning = "returning"
)

// These name what a caller with limits created, and the cloud whose removal may delete volumes.
const (
	tenantCloud   = "tenant"
	tenantToken   = "of-the-tenant"
	deletingCloud = "deleting"
)

// erasedAfterBackup numbers the imported key whose secret only the backup still has.
const erasedAfterBackup byte = 25

func requestOf(name string, keys int64) wire.AllocationRequest {
	return wire.AllocationRequest{Namespace: "upgrade", Pod: name, PodUID: name + "-uid", Keys: keys, Pool: name}
}

// requireLosses requires that the lost key is not bought again, and that a request waits for the
// key that has returned.
func (c *cluster) requireLosses() {
	t := c.t
	t.Helper()
	deposits := c.deposits()
	reduced, _, err := c.client.Allocate(t.Context(), requestOf(losing, 3), 0)
	require.NoError(t, err)
	require.NotNil(t, reduced, "the pod waits for a third key")
	require.Len(t, reduced.Keys, 2)

	_, pending, err := c.client.Allocate(t.Context(), requestOf(returning, 1), 0)
	require.NoError(t, err)
	require.NotNil(t, pending)
	require.Equal(t, "quarantine", pending.Reason.Code)
	var returned []string
	for key, err := range c.client.Keys(t.Context(), "") {
		require.NoError(t, err)
		if key.Pool == returning {
			returned = append(returned, key.Pubkey)
		}
	}
	c.must("keys", append([]string{"confirm-stopped"}, returned...)...)
	require.Equal(t, returned, c.secrets(returning, returning, returning+"-uid", 1))
	require.Equal(t, deposits, c.deposits(), "no new deposits")
}

// requireStoredDefaults requires that each stopped member has what level 14 stores and no answer
// shows.
func (c *cluster) requireStoredDefaults() {
	t := c.t
	t.Helper()
	erased := numberedSecret(t, erasedAfterBackup).PublicKey()
	for i := range members {
		found, err := node.Inspect(c.nodes.DataDir(i), slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		view := found.View
		require.True(t, view.AwaitsConfirmation(view.Request("upgrade", returning)))
		require.Positive(t, view.Erasure(erased[:]).GetRestore())

		tenant := view.Cloud("shop", tenantCloud)
		require.False(t, tenant.GetNamespaceGrants().GetChosenFreely())
		require.True(t, fsm.HasNamespaceGrant(tenant, "acme", "us"))
		require.False(t, fsm.HasNamespaceGrant(tenant, "acme", "other"))
		require.True(t, view.Cloud("shop", "waiting").GetNamespaceGrants().GetChosenFreely())
		require.True(t, view.Cloud("shop", deletingCloud).GetDeleteNamespace())

		require.True(t, slices.ContainsFunc(slices.Collect(view.Tokens("")), func(token *fsmpb.Token) bool {
			return token.GetName() == tenantToken && token.GetAllowance() != ""
		}), "no token shares an allowance")
		require.True(t, slices.ContainsFunc(slices.Collect(view.Audit(0)), func(a *fsmpb.Audit) bool {
			return slices.Contains(a.GetPodPools(), losing)
		}), "no audit record stores its pod's pool")
	}
}
