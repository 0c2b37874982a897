package sidecars

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/keystore"
)

func TestAllocateWithScrypt(t *testing.T) {
	t.Parallel()
	f := &allocateFlags{pod: "a", namespace: "default", keys: 1, out: "x", layout: "teku", kdf: "scrypt", kem: "X25519"}
	p, err := f.keystoreSettings(AllocateCommand((&kit.App{})))
	require.Error(t, err, "the flags of the command are not set")
	require.Zero(t, p)
	cmd := AllocateCommand((&kit.App{}))
	for _, name := range []string{"pod", "keys", "out", "layout"} {
		cmd.Flags().Lookup(name).Changed = true
	}
	p, err = f.keystoreSettings(cmd)
	require.NoError(t, err)
	require.Equal(t, keystore.Scrypt, p.KDF)
	require.Equal(t, wire.KEMX25519, p.KEM)
}
