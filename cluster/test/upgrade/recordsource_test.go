//go:build integration && record

package upgrade

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
)

// assumeSource lets an imported key sign only a block. That sets its watermark, whose source stays
// assumed until the key attests.
func (r *recording) assumeSource() {
	t := r.t
	t.Helper()
	const pool = "assuming"
	pubkey := r.importFree(withAssumedSource).String()
	r.putPool(pool, externalPool())
	require.NoError(t, r.client.Pool(pool).MoveKeys(t.Context(), []string{pubkey}))
	options := client.AllocateOptions{
		Namespace: "upgrade", Pod: assumingPod, PodUID: assumingPod + "-uid", Keys: 1, Pool: pool,
	}
	_, err := r.client.AllocateToSigner(t.Context(), options, nil)
	require.NoError(t, err)

	chain := r.nodes.Beacon()
	signer := signerOf(t, r.nodes, assumingPod)
	r.await("a signed block", func() bool {
		_, err := signer.Sign(t.Context(), pubkey, chain.Block(chain.Slot(time.Now()), 0))
		return err == nil
	})
}
