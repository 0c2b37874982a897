package clienttest

import (
	"os"
	"path/filepath"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqcache/pqcachetest"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

// AddCaches adds a validator with a post-quantum key that cannot sign. It returns the names of the
// key's two files in CacheFolder.
func (c *Cluster) AddCaches(number byte) (names []string) {
	k := pqcachetest.Small(number)
	for _, cmd := range append(k.Import(""), k.StoreTrees()) {
		c.state.Must(cmd)
	}
	for _, tree := range []leanxmss.Tree{leanxmss.XMSS, leanxmss.VRF} {
		name := pqfile.CacheName(k.Root(tree), tree)
		if err := os.WriteFile(filepath.Join(c.CacheFolder, name), k.Cache(tree), 0o600); err != nil {
			c.tb.Fatalf("write a cache of the fake cluster: %v", err)
		}
		names = append(names, name)
	}
	return names
}
