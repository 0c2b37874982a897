package leanxmss

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
)

// ErrCache is wrapped by errors about a cache that is malformed, or does not fit its key.
var ErrCache = errors.New("invalid cache")

const (
	cacheVersion = 1
	// A cache begins with its version, its level, and the first and last leaf of the tree.
	cacheHeaderLength = 10
)

// Cache has the nodes of one level of a tree, in the format of ERC-8519. It is public, and never
// changes. [NewSigner] and [NewProver] check it against the key.
//
// Only the default level is supported, which every program must read. So a tree has exactly one
// cache, and its hash can stand for it.
type Cache struct {
	shape
	file []byte
}

// CacheLength returns the length of the tree's cache in bytes, for a size that is valid.
func (t Tree) CacheLength(size Size) int { return t.shape(size).cacheLength() }

func (s shape) cacheLength() int { return cacheHeaderLength + s.units()*s.unitLength() }

// newCache returns a cache whose nodes are zero.
func newCache(s shape) *Cache {
	file := make([]byte, s.cacheLength())
	file[0], file[1] = cacheVersion, byte(s.cacheLevel) //nolint:gosec // up to Height
	binary.LittleEndian.PutUint32(file[6:], s.lastLeaf())
	return &Cache{s, file}
}

// Bytes returns the content of the cache's file. The caller must not change it.
func (c *Cache) Bytes() []byte { return c.file }

func (c *Cache) nodes() []byte { return c.file[cacheHeaderLength:] }

func (c *Cache) unit(unit int) []byte { return c.nodes()[unit*c.unitLength():][:c.unitLength()] }

// ReadCache reads the cache of a tree, and checks its header and length. It reads at most one byte
// more than [Tree.CacheLength].
func ReadCache(r io.Reader, tree Tree, size Size) (*Cache, error) {
	if err := size.Check(); err != nil {
		return nil, err
	}
	s := tree.shape(size)
	var header [cacheHeaderLength]byte
	n, err := io.ReadFull(r, header[:])
	if err != nil {
		return nil, s.incomplete(n, err)
	}
	if err := s.checkHeader(header); err != nil {
		return nil, err
	}
	cache := newCache(s)
	if n, err = io.ReadFull(r, cache.nodes()); err != nil {
		return nil, s.incomplete(cacheHeaderLength+n, err)
	}
	if err := s.checkEnd(r); err != nil {
		return nil, err
	}
	return cache, nil
}

func (s shape) checkEnd(r io.Reader) error {
	switch _, err := io.ReadFull(r, make([]byte, 1)); {
	case err == nil:
		return fmt.Errorf("%w: more than the %d bytes of this key's %s cache", ErrCache, s.cacheLength(), s.kind)
	case !errors.Is(err, io.EOF):
		return fmt.Errorf("read the %s cache: %w", s.kind, err)
	}
	return nil
}

// ReadCacheFile is [ReadCache] for a file. Its errors name the file.
func ReadCacheFile(name string, tree Tree, size Size) (*Cache, error) {
	// Opening a named pipe would wait for a writer.
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s: %w: not a regular file", name, ErrCache)
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	cache, err := ReadCache(file, tree, size)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return cache, nil
}

func (s shape) incomplete(length int, err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it ends after %d of the %d bytes of this key's %s cache: copy it again",
			ErrCache, length, s.cacheLength(), s.kind)
	}
	return fmt.Errorf("read the %s cache: %w", s.kind, err)
}

func (s shape) checkHeader(header [cacheHeaderLength]byte) error {
	first, last := binary.LittleEndian.Uint32(header[2:]), binary.LittleEndian.Uint32(header[6:])
	switch {
	case header[0] != cacheVersion:
		return fmt.Errorf("%w: not a cache of ERC-8519 in version %d", ErrCache, cacheVersion)
	case first != 0 || last != s.lastLeaf():
		return fmt.Errorf(
			"%w: it covers %d to %d, but the key's %s tree covers 0 to %d: it belongs to another key or tree",
			ErrCache, first, last, s.kind, s.lastLeaf())
	case int(header[1]) != s.cacheLevel:
		return fmt.Errorf("%w: level %d, expected this key's %s cache at the default level %d",
			ErrCache, header[1], s.kind, s.cacheLevel)
	}
	return nil
}
