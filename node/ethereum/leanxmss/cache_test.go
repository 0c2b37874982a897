package leanxmss

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCacheIsReadFromBesideItsKeystore(t *testing.T) {
	t.Parallel()
	built, _, _ := smallKey(t)
	dir := t.TempDir()
	keystore := filepath.Join(dir, "key.json")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "key.xmsscache"), built.XMSS.Bytes(), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "key.vrfcache"), built.VRF.Bytes(), 0o600))
	for tree, want := range map[Tree]*Cache{XMSS: built.XMSS, VRF: built.VRF} {
		got, err := ReadCacheFile(tree.CacheName(keystore), tree, smallSize)
		require.NoError(t, err)
		assert.Equal(t, want, got)
	}
	_, err := ReadCacheFile(XMSS.CacheName(keystore), VRF, smallSize)
	require.ErrorContains(t, err,
		"key.xmsscache: invalid cache: it covers 0 to 7, but the key's VRF tree covers 0 to 63")
	_, err = ReadCacheFile(dir, VRF, smallSize)
	require.ErrorContains(t, err, "not a regular file")
	_, err = ReadCacheFile(keystore, VRF, smallSize)
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestMalformedCaches(t *testing.T) {
	t.Parallel()
	file := newCache(VRF.shape(smallSize)).Bytes()
	for i, want := range map[int]string{0: "version 1", 1: "level 2", 2: "covers 1 to 63", 6: "covers 0 to 62"} {
		changed := slices.Clone(file)
		changed[i] ^= 1
		_, err := ReadCache(bytes.NewReader(changed), VRF, smallSize)
		require.ErrorIs(t, err, ErrCache)
		require.ErrorContains(t, err, want)
	}
	for length := range file {
		_, err := ReadCache(bytes.NewReader(file[:length]), VRF, smallSize)
		require.ErrorIs(t, err, ErrCache)
		require.ErrorContains(t, err, "of the 330 bytes")
	}
	_, err := ReadCache(io.MultiReader(bytes.NewReader(file), rand.Reader), VRF, smallSize)
	require.ErrorContains(t, err, "more than the 330 bytes")
	_, err = ReadCache(io.MultiReader(bytes.NewReader(file), iotest.ErrReader(os.ErrClosed)), VRF, smallSize)
	require.ErrorIs(t, err, os.ErrClosed)
	_, err = ReadCache(bytes.NewReader(file), VRF, Size{VRF: 33})
	require.ErrorIs(t, err, ErrSize)
}

func FuzzReadCache(f *testing.F) {
	f.Add(newCache(XMSS.shape(Size{XMSS: 14})).Bytes(), false, 14)
	f.Add(newCache(VRF.shape(Size{VRF: 3})).Bytes(), true, 3)
	f.Fuzz(func(t *testing.T, file []byte, isVRF bool, levels int) {
		tree, size := XMSS, Size{XMSS: levels, VRF: levels}
		if isVRF {
			tree = VRF
		}
		if cache, err := ReadCache(bytes.NewReader(file), tree, size); err == nil {
			require.Equal(t, file, cache.Bytes())
			require.Len(t, file, tree.CacheLength(size))
		}
	})
}
