package pqfile

import (
	"encoding/hex"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// CacheFolder is the folder with the caches, in a data folder and beside backups.
const CacheFolder = "pq-caches"

// CacheName returns the name of a cache in [CacheFolder]. The root is the whole public key for the
// XMSS tree, and the VRF's root for the other.
func CacheName(root []byte, tree leanxmss.Tree) string {
	return tree.CacheName(hex.EncodeToString(root))
}
