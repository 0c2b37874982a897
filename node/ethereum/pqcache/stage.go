package pqcache

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

const (
	// stagedFor is how long an upload waits for its key's trees.
	stagedFor = 24 * time.Hour
	// maxStaged limits the different uploads for one tree of a key.
	maxStaged = 3
)

// Stage stores an upload. If the key has its trees, the content must have the hash in the state.
// Otherwise only its header and length can be checked, so it replaces no other upload. An error
// about the content wraps [leanxmss.ErrCache].
func (s *Store) Stage(k *fsmpb.PQKey, root []byte, tree leanxmss.Tree, content io.Reader) error {
	f := FileOf(k, tree)
	if k.GetTrees() != nil && !bytes.Equal(root, f.Root) {
		return fmt.Errorf("%w: the key's %s tree has the root 0x%x, not 0x%x", leanxmss.ErrCache, tree, f.Root, root)
	}
	hash := sha256.New()
	written, err := s.write(f.Bytes, func(w io.Writer) error {
		return leanxmss.CopyCache(io.MultiWriter(w, hash), content, tree, pq.SizeOf(k))
	})
	if err != nil {
		return err
	}
	defer os.Remove(written)
	defer s.repairSoon()
	switch {
	case k.GetTrees() == nil:
		f.Root, f.SHA256 = root, hash.Sum(nil)
		return s.keepStaged(written, f)
	case !bytes.Equal(hash.Sum(nil), f.SHA256):
		return f.mismatch()
	}
	return s.install(written, f)
}

// stagedName returns KEY-HASH-ROOT.TREEcache.
func stagedName(f File) string {
	return fmt.Sprintf("%x-%x-%s", f.Key.GetParameter(), f.SHA256, f.Name())
}

func (s *Store) keepStaged(written string, f File) error {
	// The file system's own clock is too coarse to order two uploads.
	if err := os.Chtimes(written, time.Time{}, time.Now()); err != nil {
		return err
	}
	if err := os.Rename(written, s.stagedPath(stagedName(f))); err != nil {
		return err
	}
	// A key may have claimed an earlier upload while this one arrived.
	for _, claimed := range FilesOf(s.cfg.Node.View().PQKey(f.Key.GetParameter())) {
		s.claim(claimed)
	}
	uploads, err := s.listStaged(hex.EncodeToString(f.Key.GetParameter()), f.Tree.CacheName(""))
	for _, old := range uploads[min(maxStaged, len(uploads)):] {
		_ = os.Remove(s.stagedPath(old.Name()))
	}
	return errors.Join(err, atomicfile.SyncFolder(s.stagedPath("")))
}

// listStaged returns the staged files whose names begin and end like this, the newest first.
func (s *Store) listStaged(prefix, suffix string) (files []fs.FileInfo, err error) {
	entries, err := os.ReadDir(s.stagedPath(""))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), prefix) || !strings.HasSuffix(e.Name(), suffix) {
			continue
		}
		if info, err := e.Info(); err == nil {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	return files, err
}

func (s *Store) openStaged(root []byte, tree leanxmss.Tree) (io.ReadCloser, error) {
	uploads, err := s.listStaged("", "-"+pqfile.CacheName(root, tree))
	if err != nil {
		return nil, err
	}
	if len(uploads) > 0 {
		file, err := os.Open(s.stagedPath(uploads[0].Name()))
		if !errors.Is(err, fs.ErrNotExist) {
			return file, err
		}
	}
	return nil, fmt.Errorf("%w: the leader has no %s cache with the root 0x%x: upload it again", ErrMissing, tree, root)
}

// claim gives its final name to the staged upload that has the hash in the state, if there is one.
// It reports whether the cache then has that name.
func (s *Store) claim(f File) bool {
	if hasLength(s.path(f), f.Bytes) {
		return true
	}
	staged := s.stagedPath(stagedName(f))
	if hasLength(staged, f.Bytes) {
		err := s.install(staged, f)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Error("cannot store staged cache", "file", staged, "error", err)
		}
	}
	return hasLength(s.path(f), f.Bytes)
}

// removeUnclaimed removes old uploads, and what a crash has left. The caller has just given every
// cache of a current state its final name, as far as the disk allows renaming.
func (s *Store) removeUnclaimed(missing []File) {
	files, err := s.listStaged("", "")
	for _, info := range files {
		isClaimed := func(f File) bool { return stagedName(f) == info.Name() }
		if time.Since(info.ModTime()) > stagedFor && !slices.ContainsFunc(missing, isClaimed) {
			err = errors.Join(err, os.Remove(s.stagedPath(info.Name())))
		}
	}
	if err != nil {
		s.log.Warn("cannot remove unclaimed caches", "error", err)
	}
}
