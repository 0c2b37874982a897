package admin

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

// cachesBeside returns the folder for the caches of a backup file, unless another is given.
func cachesBeside(backupFile, given string) string {
	return cmp.Or(given, filepath.Join(filepath.Dir(backupFile), pqfile.CacheFolder))
}

// cacheFile is the place of a post-quantum key's cache beside a backup.
type cacheFile struct {
	wire.PQCache

	// key has no size, and a VRF root only if the cache is of that tree.
	key  leanxmss.Key
	tree leanxmss.Tree
	path string
}

func cacheFileIn(folder string, cache wire.PQCache) (f cacheFile, err error) {
	var root leanxmss.VRFRoot
	tree, isKnown := cache.Tree.Tree()
	err = cmp.Or(root.UnmarshalText([]byte(cache.Root)), f.key.PublicKey.UnmarshalText([]byte(cache.PublicKey)))
	if err != nil || !isKnown {
		return f, fmt.Errorf("%w: invalid cache %.100q of tree %.20q", client.ErrAnswer, cache.Root, cache.Tree)
	}
	f.PQCache, f.tree, f.path = cache, tree, filepath.Join(folder, pqfile.CacheName(root[:], tree))
	if tree == leanxmss.VRF {
		f.key.VRFRoot = root
	}
	return f, nil
}

func (f cacheFile) isContent(content []byte) bool {
	return fmt.Sprintf("0x%x", sha256.Sum256(content)) == f.Sha256
}

// read fails unless the file has the hash that the cluster expects.
func (f cacheFile) read() ([]byte, error) {
	info, err := os.Stat(f.path)
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file", f.path)
	case info.Size() != f.Bytes:
		return nil, fmt.Errorf("%s is damaged: it has %d bytes instead of %d", f.path, info.Size(), f.Bytes)
	}
	content, err := os.ReadFile(f.path)
	if err == nil && !f.isContent(content) {
		return nil, fmt.Errorf("%s is damaged: its SHA-256 is not %s", f.path, f.Sha256)
	}
	return content, err
}
