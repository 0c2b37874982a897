package wire

import "github.com/keysteward/keysteward/node/ethereum/leanxmss"

// PQCacheType is the media type of a post-quantum key's cache.
const PQCacheType = "application/octet-stream"

// PQTreeOf returns the name of a tree in the API.
func PQTreeOf(tree leanxmss.Tree) PQTree {
	if tree == leanxmss.XMSS {
		return PQTreeXmss
	}
	return PQTreeVrf
}

// Tree is the reverse of [PQTreeOf].
func (e PQTree) Tree() (_ leanxmss.Tree, isKnown bool) {
	if e == PQTreeXmss {
		return leanxmss.XMSS, true
	}
	return leanxmss.VRF, e == PQTreeVrf
}
