package seal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestRotationReencryptsConnectionToRsync(t *testing.T) {
	t.Parallel()
	s, v := newSolo(t, kekOf(t, keyOf("a")))
	ring, err := v.Keyring(s.View())
	require.NoError(t, err)
	old, err := ring.Seal(KindRsync, "edge", []byte("the password"))
	require.NoError(t, err)
	s.do(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	s.do(fsmpb.NewCommand(&fsmpb.PutObject{Object: &fsmpb.Object{Kind: &fsmpb.Object_Provider{
		Provider: &fsmpb.ClusterProvider{Metadata: &fsmpb.Metadata{Name: "edge"}, Rsync: &fsmpb.Rsync{Sealed: old}},
	}}}))
	require.NoError(t, v.Rotate(t.Context(), s, controllerRequester()))
	require.NoError(t, v.reencrypt(t.Context(), s))
	require.NoError(t, v.prune(t.Context(), s))
	require.NoError(t, s.View().Check())

	ring, err = v.Keyring(s.View())
	require.NoError(t, err)
	plain, err := ring.Open(KindRsync, "edge", s.View().ClusterProvider("edge").GetRsync().GetSealed())
	require.NoError(t, err)
	require.Equal(t, "the password", string(plain))
	_, err = ring.Open(KindRsync, "edge", old)
	require.Error(t, err)
}
