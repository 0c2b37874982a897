package keys

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/seal"
)

func TestImportedAccountSeedIsEncryptedForItsKey(t *testing.T) {
	t.Parallel()
	c, store, _ := unsealedCluster(t)
	_, err := c.Propose(t.Context(), fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	require.NoError(t, err)
	secrets := foreignKeys(t, 1)
	_, err = store.ImportKeys(t.Context(), "", secrets, nil, "")
	require.NoError(t, err)
	const secret = "an account seed of 32 characters"
	seed, err := leanxmss.AccountSeedFromBytes([]byte(secret))
	require.NoError(t, err)
	parameter, err := seed.Parameter(leanxmss.FullSize())
	require.NoError(t, err)
	require.NoError(t, store.ImportPQKey(t.Context(), &fsmpb.ImportPQKey{Key: &fsmpb.PQKey{
		Parameter: parameter[:], Pubkey: c.keyOf(secrets[0]).GetPubkey(), Scheme: fsm.PQScheme, ChainId: 1,
		LogLeaves: leanxmss.Height, LogSlots: leanxmss.Height,
	}}, seed, nil, ""))
	require.NotContains(t, c.log.String(), secret)

	row := proto.CloneOf(c.View().PQKey(parameter[:]))
	opened, err := store.AccountSeed(t.Context(), row)
	require.NoError(t, err)
	plain, err := opened.Bytes()
	require.NoError(t, err)
	require.Equal(t, secret, string(plain))
	row.Parameter = bytes.Repeat([]byte{1}, len(parameter))
	_, err = store.AccountSeed(t.Context(), row)
	require.ErrorIs(t, err, seal.ErrOpen)
}
