package pqfolder

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/internal/diskwork"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

func TestSpaceIsCheckedBeforeAnyDownload(t *testing.T) {
	t.Parallel()
	f, err := At(t.TempDir(), keystore.Prysm)
	require.NoError(t, err)
	key := Key{MovedPQKey: &client.MovedPQKey{}}
	key.Key.Size = leanxmss.FullSize()
	require.NoError(t, f.CheckSpace([]Key{key}))

	free, err := diskwork.FreeBytes(f.dir)
	require.NoError(t, err)
	// Other tests change the free space meanwhile.
	tooMany := make([]Key, min(2*free/(12<<20)+1000, 1<<20))
	for i := range tooMany {
		tooMany[i] = key
	}
	require.ErrorContains(t, f.CheckSpace(tooMany), "enlarge the volume")
}

func TestDamagedCacheIsNotWritten(t *testing.T) {
	t.Parallel()
	f, err := At(t.TempDir(), keystore.Prysm)
	require.NoError(t, err)
	key := Key{&client.MovedPQKey{}, map[leanxmss.Tree]string{leanxmss.XMSS: hashOf([]byte("right"))}}
	err = f.Download(key, func(leanxmss.Tree) ([]byte, error) { return []byte("wrong"), nil })
	require.ErrorIs(t, err, client.ErrAnswer)
	require.NoFileExists(t, leanxmss.XMSS.CacheName(f.stem(key)))
}
