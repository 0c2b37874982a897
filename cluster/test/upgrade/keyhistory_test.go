//go:build integration

package upgrade

import (
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These name the imported key that the recorded cluster retired while a pod had its keystore, its
// last pool, and that pod.
const (
	retiredInPod byte = 21
	lastPool          = "last"
	keystorePod       = "kept-keystore"
)

// requireKeyHistory requires that the retired key still knows its pod and its pool: it returns to
// that pool, and is paused.
func (c *cluster) requireKeyHistory() {
	t := c.t
	t.Helper()
	secret := numberedSecret(t, retiredInPod)
	pubkey := secret.PublicKey()
	page, err := c.client.AuditPage(t.Context(), client.AuditFilter{Key: pubkey.String()}, 0)
	require.NoError(t, err)
	namesPod := func(r wire.AuditRecord) bool { return r.Object == "upgrade/"+keystorePod }
	require.True(t, slices.ContainsFunc(page.Records, namesPod), "%+v", page.Records)

	_, err = c.client.ImportKeys(t.Context(), []*validator.SecretKey{secret}, nil)
	require.NoError(t, err)
	key, err := c.client.Key(t.Context(), pubkey)
	require.NoError(t, err)
	require.Equal(t, lastPool, key.Pool)
	_, err = c.client.Resume(t.Context(), wire.ResumeRequest{
		Targets: wire.PauseTargets{Pubkeys: []string{pubkey.String()}},
	})
	require.ErrorContains(t, err, "confirm")
}
