// Package pqcachetest makes post-quantum keys whose caches have the right form, but cannot sign.
package pqcachetest

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"math"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// Key is a key of the validator Pubkey.
type Key struct {
	leanxmss.Key

	Pubkey []byte
	number byte
}

// Small returns a key with short caches. Different numbers give different keys and validators.
func Small(number byte) Key { return Sized(number, leanxmss.Size{XMSS: 16, VRF: 8}) }

// Sized returns a key of any size.
func Sized(number byte, size leanxmss.Size) Key {
	k := Key{Key: leanxmss.Key{Size: size}, Pubkey: bytes.Repeat([]byte{number}, fsm.PubkeyLength), number: number}
	k.PublicKey[0], k.PublicKey[len(k.PublicKey)-1] = number, 1
	k.VRFRoot[0], k.VRFRoot[len(k.VRFRoot)-1] = number, 2
	return k
}

// Root returns the root that names a cache.
func (k Key) Root(tree leanxmss.Tree) []byte {
	if tree == leanxmss.XMSS {
		return k.PublicKey[:]
	}
	return k.VRFRoot[:]
}

// Cache returns a new copy of a cache.
func (k Key) Cache(tree leanxmss.Tree) []byte {
	const version, xmssLevel = 1, 13
	height, level := k.Size.XMSS, xmssLevel
	if tree == leanxmss.VRF {
		height, level = k.Size.VRF, (k.Size.VRF+1)/2
	}
	header := []byte{version, byte(level), 0, 0, 0, 0}
	header = binary.LittleEndian.AppendUint32(header, uint32(math.MaxUint32)>>(leanxmss.Height-height))
	return append(header, bytes.Repeat([]byte{k.number}, tree.CacheLength(k.Size)-len(header))...)
}

// Import returns the commands that add the validator to a pool, and give it the key without trees.
func (k Key) Import(pool string) []*fsmpb.Command {
	sealed := []byte{0, 0, 0, 1, 1}
	parameter := k.PublicKey.Parameter()
	return []*fsmpb.Command{
		fsmpb.NewCommand(&fsmpb.ImportKeys{Pool: pool, Keys: []*fsmpb.ImportedKey{{Pubkey: k.Pubkey, Sealed: sealed}}}),
		fsmpb.NewCommand(&fsmpb.ImportPQKey{Key: &fsmpb.PQKey{
			Parameter: parameter[:], Pubkey: k.Pubkey, Scheme: fsm.PQScheme, ChainId: 1, Sealed: sealed,
			LogLeaves: uint32(k.Size.XMSS), LogSlots: uint32(k.Size.VRF), //nolint:gosec // at most 32
		}}),
	}
}

// StoreTrees returns the command that makes the state list the caches.
func (k Key) StoreTrees() *fsmpb.Command {
	xmss, vrf := sha256.Sum256(k.Cache(leanxmss.XMSS)), sha256.Sum256(k.Cache(leanxmss.VRF))
	return fsmpb.NewCommand(&fsmpb.StorePQTrees{Trees: &fsmpb.PQTrees{
		PublicKey: k.PublicKey[:], VrfRoot: k.VRFRoot[:], XmssCacheSha256: xmss[:], VrfCacheSha256: vrf[:],
		Proof: make([]byte, len(leanxmss.Signature{})),
	}})
}
