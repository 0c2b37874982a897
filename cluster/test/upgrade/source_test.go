//go:build integration

package upgrade

import (
	"log/slog"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node"
)

// These name the imported key whose watermark has an assumed source, and its pod.
const (
	withAssumedSource byte = 22
	assumingPod            = "remote-assumed"
)

// requireAssumedSource requires that the key's source is still only assumed, and refuses a vote
// below it.
func (c *cluster) requireAssumedSource() {
	t := c.t
	t.Helper()
	pubkey := numberedSecret(t, withAssumedSource).PublicKey()
	key, err := c.client.Key(t.Context(), pubkey)
	require.NoError(t, err)
	assumed := key.AssumedSource.Epoch
	require.Positive(t, assumed)

	chain := c.nodes.Beacon()
	signer := signerOf(t, c.nodes, assumingPod)
	slot := chain.Slot(time.Now())
	_, err = signer.Sign(t.Context(), pubkey.String(), chain.AttestationSince(assumed-1, slot, 0))
	require.ErrorContains(t, err, "412")
	_, err = signer.Sign(t.Context(), pubkey.String(), chain.AttestationSince(assumed, slot, 0))
	require.NoError(t, err)
}

// requireJustifiedEpochs requires that each stopped member knows the justified epochs from before
// and after a confirmation for keystores. The API shows them only if there is a beacon node.
func (c *cluster) requireJustifiedEpochs() {
	t := c.t
	t.Helper()
	imported := numberedSecret(t, withAssumedSource).PublicKey()
	for i := range members {
		found, err := node.Inspect(c.nodes.DataDir(i), slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		confirmed := found.View.HighestJustified()
		require.Positive(t, confirmed)
		require.Greater(t, found.View.OutsideSource(imported[:]), confirmed)
	}
}
