package seal

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestRotationReencryptsAnImportedAccountSeed(t *testing.T) {
	t.Parallel()
	s, v := newSolo(t, kekOf(t, keyOf("a")))
	ring, err := v.Keyring(s.View())
	require.NoError(t, err)
	pubkey, parameter := bytes.Repeat([]byte{1}, fsm.PubkeyLength), bytes.Repeat([]byte{2}, 20)
	key, err := ring.Seal(KindKey, hex.EncodeToString(pubkey), []byte("the key"))
	require.NoError(t, err)
	old, err := ring.Seal(KindAccountSeed, hex.EncodeToString(parameter), []byte("the seed"))
	require.NoError(t, err)
	s.do(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	s.do(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey, Sealed: key}}}))
	s.do(fsmpb.NewCommand(&fsmpb.ImportPQKey{Key: &fsmpb.PQKey{
		Parameter: parameter, Pubkey: pubkey, Scheme: fsm.PQScheme, ChainId: 1, LogLeaves: 4, Sealed: old,
	}}))
	require.NoError(t, v.Rotate(t.Context(), s, controllerRequester()))
	require.NoError(t, v.reencrypt(t.Context(), s))
	require.NoError(t, v.prune(t.Context(), s))
	require.NoError(t, s.View().Check())

	ring, err = v.Keyring(s.View())
	require.NoError(t, err)
	plain, err := ring.Open(KindAccountSeed, hex.EncodeToString(parameter), s.View().PQKey(parameter).GetSealed())
	require.NoError(t, err)
	require.Equal(t, "the seed", string(plain))
	_, err = ring.Open(KindAccountSeed, hex.EncodeToString(parameter), old)
	require.Error(t, err)
}
