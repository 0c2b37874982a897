//go:build integration && record

package upgrade

import (
	"path/filepath"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// loseKeys leaves a pod that has lost a key, and a key whose loss was cleared and whose retirement
// was then undone.
func (r *recording) loseKeys() {
	t := r.t
	t.Helper()
	r.retire(r.allocateFromNewPool(losing, 3))

	a := r.allocateFromNewPool(returning, 1)
	r.release(a, true)
	retired := r.retire(a)
	counts, err := r.client.LostKeys(t.Context())
	require.NoError(t, err)
	for _, lost := range counts {
		if lost.Pod == returning {
			require.NoError(t, r.client.ClearLostKeys(t.Context(), lost))
		}
	}
	r.must("keys", "unretire", retired.String())
}

// allocateFromNewPool creates a pool that the cluster pays for, gives n keys to the pod of the same
// name, and waits until their deposits are final.
func (r *recording) allocateFromNewPool(name string, n int) *wire.Allocation {
	t := r.t
	t.Helper()
	r.putPool(name, wire.PoolSpec{
		Namespaces:        []string{"upgrade"},
		Payer:             wire.PoolSpecPayerPayerCluster,
		WithdrawalAddress: local.WithdrawalAddress,
	})
	r.allocateFrom(name, name, n)
	r.await("final deposits", func() bool {
		page, err := r.client.DepositPage(t.Context(), "", "")
		return err == nil && page.Counts["final"] == int64(len(page.Deposits))
	})
	a, _, err := r.client.Allocate(t.Context(), requestOf(name, int64(n)), 0)
	require.NoError(t, err)
	return a
}

// retire retires the first key of an allocation.
func (r *recording) retire(a *wire.Allocation) validator.PublicKey {
	r.t.Helper()
	pubkey, err := validator.ParsePublicKey(a.Keys[0])
	require.NoError(r.t, err)
	_, err = r.client.RetireKey(r.t.Context(), pubkey, "for the test data", true)
	require.NoError(r.t, err)
	return pubkey
}

// awaitReturnedKey leaves a request that waits until an operator confirms the key that has
// returned. A restore would drop it.
func (r *recording) awaitReturnedKey() {
	r.t.Helper()
	_, pending, err := r.client.Allocate(r.t.Context(), requestOf(returning, 1), 0)
	require.NoError(r.t, err)
	require.NotNil(r.t, pending)
}

// exportForErasure exports an imported key, and returns a function that erases it.
func (r *recording) exportForErasure() (erase func()) {
	t := r.t
	t.Helper()
	pubkey := r.importFree(erasedAfterBackup)
	r.export(pubkey.String())
	return func() {
		key, err := r.client.Key(t.Context(), pubkey)
		require.NoError(t, err)
		_, err = r.client.EraseKeys(t.Context(), []validator.PublicKey{pubkey}, []string{key.RetiredDetail})
		require.NoError(t, err)
	}
}

// newTenant returns the client of a new operator who is limited to the project.
func (r *recording) newTenant(name string) *client.Client {
	r.t.Helper()
	file := filepath.Join(r.t.TempDir(), "token")
	r.must("tokens", "create", name, "--role", "operator", "--project", "shop", "--expires-in", "36500d", "--out", file)
	return r.clientWith(file)
}

// adoptNamespace lets a caller with limits create a cloud, and an admin adopt its namespace.
func (r *recording) adoptNamespace() {
	t := r.t
	t.Helper()
	tenant := r.newTenant("tenant-suspended")
	_, err := tenant.LogicalClouds("shop").Create(t.Context(), wire.LogicalCloud{
		Metadata: named(tenantCloud),
		Spec:     wire.LogicalCloudSpec{Namespace: tenantCloud, User: wire.CloudUser{UserName: "alice"}},
	})
	require.NoError(t, err)
	_, err = tenant.References("shop", tenantCloud).Create(t.Context(), wire.ClusterReference{
		Metadata: named("us"), Spec: wire.ClusterReferenceSpec{ClusterProvider: "acme", Cluster: "us"},
	})
	require.NoError(t, err)
	_, err = tenant.Permissions("shop", tenantCloud).Create(t.Context(), wire.UserPermission{
		Metadata: named("pods"), Spec: wire.UserPermissionSpec{
			Namespace: tenantCloud, APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"get"},
		},
	})
	require.NoError(t, err)
	_, err = tenant.Act(t.Context(), "shop", tenantCloud, client.Instantiate)
	require.NoError(t, err)
	_, err = r.client.ActWith(t.Context(), "shop", tenantCloud, client.Update,
		client.ActOptions{AdoptNamespace: "acme/us/" + tenantCloud})
	require.NoError(t, err)
}

// createTenantData creates a token that shares its creator's allowance of audit records, and a
// cloud whose removal may delete volumes. A restore into a new cluster would keep neither as it is.
func (r *recording) createTenantData() {
	t := r.t
	t.Helper()
	tenant := r.newTenant("tenant")
	_, err := tenant.CreateToken(t.Context(), client.NewToken(), client.TokenGrant{
		Name: tenantToken, Role: wire.TokenRoleUser, Projects: []string{"shop"}, Cloud: tenantCloud,
	})
	require.NoError(t, err)
	_, err = tenant.LogicalClouds("shop").Create(t.Context(), wire.LogicalCloud{
		Metadata: named(deletingCloud),
		Spec: wire.LogicalCloudSpec{
			Namespace: deletingCloud, User: wire.CloudUser{UserName: "alice"}, KeepNamespace: new(false),
		},
	})
	require.NoError(t, err)
}
