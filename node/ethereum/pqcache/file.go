package pqcache

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"iter"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

// File describes a cache that the state lists. Members of different versions exchange it, so its
// JSON must stay compatible.
type File struct {
	// Root is the whole public key for the XMSS tree, and the VRF's root for the other.
	Root   []byte        `json:"root"`
	Tree   leanxmss.Tree `json:"tree"`
	SHA256 []byte        `json:"sha256"`
	Bytes  int64         `json:"bytes"`

	Key *fsmpb.PQKey `json:"-"`
}

// FileOf returns a cache of a key that has its trees.
func FileOf(k *fsmpb.PQKey, tree leanxmss.Tree) File {
	t := k.GetTrees()
	f := File{Tree: tree, Bytes: int64(tree.CacheLength(pq.SizeOf(k))), Key: k}
	if tree == leanxmss.XMSS {
		f.Root, f.SHA256 = t.GetPublicKey(), t.GetXmssCacheSha256()
	} else {
		f.Root, f.SHA256 = t.GetVrfRoot(), t.GetVrfCacheSha256()
	}
	return f
}

// FilesOf returns both caches of a key, or none if it has no trees. The key may be nil.
func FilesOf(k *fsmpb.PQKey) []File {
	if k.GetTrees() == nil {
		return nil
	}
	return []File{FileOf(k, leanxmss.XMSS), FileOf(k, leanxmss.VRF)}
}

// Files iterates over all caches that a state lists.
func Files(view *fsm.View) iter.Seq[File] {
	return func(yield func(File) bool) {
		for k := range view.PQKeys() {
			for _, f := range FilesOf(k) {
				if !yield(f) {
					return
				}
			}
		}
	}
}

// IsNeeded reports whether the key may have to sign. The caches of other keys are kept and copied
// too, but their loss raises no alarm.
func IsNeeded(view *fsm.View, k *fsmpb.PQKey) bool {
	validator := view.Key(k.GetPubkey())
	isInUse := validator != nil && validator.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED
	return isInUse && !k.GetReplaced() && fsm.HasPQSecret(k)
}

// Name returns the name of the file.
func (f File) Name() string { return pqfile.CacheName(f.Root, f.Tree) }

// String names the cache in errors.
func (f File) String() string {
	return fmt.Sprintf("the %s cache of validator 0x%x", f.Tree, f.Key.GetPubkey())
}

// copy passes the cache from r to w. The error wraps [leanxmss.ErrCache] if r has anything else.
func (f File) copy(w io.Writer, r io.Reader) error {
	hash := sha256.New()
	n, err := io.Copy(io.MultiWriter(w, hash), io.LimitReader(r, f.Bytes+1))
	if err == nil && (n != f.Bytes || !bytes.Equal(hash.Sum(nil), f.SHA256)) {
		return f.mismatch()
	}
	return err
}

func (f File) mismatch() error {
	return fmt.Errorf("%w: expected the %s cache with the SHA-256 %x: this one is damaged, or belongs to another key",
		leanxmss.ErrCache, f.Tree, f.SHA256)
}
