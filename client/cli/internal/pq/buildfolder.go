package pq

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

// buildFolder has checkpoints and caches, which are public. Each file is named after its key, so
// shards, plans and clusters can share a folder.
type buildFolder string

// create also tries to write, so that no seed is fetched for a folder that is read-only.
func (f buildFolder) create() error {
	if _, err := atomicfile.MakeFolder(string(f)); err != nil {
		return fmt.Errorf("--out %s: %w", f, err)
	}
	probe, err := os.CreateTemp(string(f), ".probe-")
	if err == nil {
		err = errors.Join(probe.Close(), os.Remove(probe.Name()))
	}
	if err != nil {
		return fmt.Errorf("--out %s: %w", f, err)
	}
	return nil
}

func (f buildFolder) checkpoint(parameter leanxmss.Parameter) string {
	return filepath.Join(string(f), hex.EncodeToString(parameter[:])+".checkpoint")
}

func (f buildFolder) removeCheckpoint(parameter leanxmss.Parameter) error {
	err := os.Remove(f.checkpoint(parameter))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete a checkpoint that is no longer needed: %w", err)
	}
	return nil
}

func (f buildFolder) cache(key leanxmss.Key, tree leanxmss.Tree) string {
	root := key.PublicKey[:]
	if tree == leanxmss.VRF {
		root = key.VRFRoot[:]
	}
	return filepath.Join(string(f), pqfile.CacheName(root, tree))
}

func (f buildFolder) write(built *leanxmss.Built) error {
	err := errors.Join(
		atomicfile.Write(f.cache(built.Key, leanxmss.XMSS), built.XMSS.Bytes()),
		atomicfile.Write(f.cache(built.Key, leanxmss.VRF), built.VRF.Bytes()),
	)
	if err != nil {
		return fmt.Errorf("write the caches: %w; the checkpoint is kept, so repeating the command loses no work", err)
	}
	return nil
}

// read returns a cache whose SHA-256 hash, as 0x and hexadecimal digits, is the given one.
func (f buildFolder) read(key leanxmss.Key, tree leanxmss.Tree, hash string) (*leanxmss.Cache, error) {
	name := f.cache(key, tree)
	cache, err := leanxmss.ReadCacheFile(name, tree, key.Size)
	if err != nil {
		return nil, err
	}
	if sum := sha256.Sum256(cache.Bytes()); "0x"+hex.EncodeToString(sum[:]) != hash {
		return nil, fmt.Errorf("%s: %w: it differs from the one that the cluster checked", name, leanxmss.ErrCache)
	}
	return cache, nil
}
