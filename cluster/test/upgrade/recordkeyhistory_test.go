//go:build integration && record

package upgrade

import "github.com/stretchr/testify/require"

// retireInPod moves an imported key through three pools, and retires it while a pod has its
// keystore.
func (r *recording) retireInPod() {
	r.t.Helper()
	pubkey := r.importFree(retiredInPod)
	for _, pool := range []string{"former", lastPool} {
		r.putPool(pool, externalPool())
		require.NoError(r.t, r.client.Pool(pool).MoveKeys(r.t.Context(), []string{pubkey.String()}))
	}
	r.allocateFrom(lastPool, keystorePod, 1)
	_, err := r.client.RetireKey(r.t.Context(), pubkey, "for the test data", true)
	require.NoError(r.t, err)
}
