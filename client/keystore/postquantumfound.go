package keystore

import (
	"fmt"
	"io/fs"

	"github.com/keysteward/keysteward/client/keystore/internal/finder"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// FoundPostQuantum is a file that looks like a keystore of ERC-8519. It has not been validated.
type FoundPostQuantum struct {
	// File is a path in the same form as Found.File.
	File string

	found  Found
	caches map[leanxmss.Tree]finder.Source
}

// Open decrypts the keystore, and chooses its password as [OpenAll] does. It accepts every chain
// and size, so the caller checks those. The caller zeroes the seed.
func (f FoundPostQuantum) Open(common Password) (keystore PostQuantum, seed *leanxmss.AccountSeed, err error) {
	if f.found.key == nil {
		return keystore, nil, fmt.Errorf("%w: not a result of Find", ErrKeystore)
	}
	text, err := f.found.key.Text()
	if err != nil {
		return keystore, nil, err
	}
	defer clear(text)
	keystore, err = ParsePostQuantum(text)
	if err != nil {
		return keystore, nil, err
	}
	err = f.found.tryPasswords(common, func(password Password) (err error) {
		seed, err = keystore.Decrypt(password, Network{ChainID: keystore.ChainID, AllowsPruned: true})
		return err
	})
	return keystore, seed, err
}

// ReadCache reads a cache that lies beside the keystore, and checks its header and length. If there
// is none, the error wraps [fs.ErrNotExist]. Errors name the file.
func (f FoundPostQuantum) ReadCache(tree leanxmss.Tree, size leanxmss.Size) (*leanxmss.Cache, error) {
	source, exists := f.caches[tree]
	if !exists {
		return nil, fmt.Errorf("%s: %w", tree.CacheName(f.File), fs.ErrNotExist)
	}
	in, err := source.Open()
	if err != nil {
		return nil, err
	}
	defer in.Close()
	cache, err := leanxmss.ReadCache(in, tree, size)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source.Name, err)
	}
	return cache, nil
}
