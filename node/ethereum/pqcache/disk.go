package pqcache

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

const (
	// stagedFolder has the uploads that no key has claimed, and the files that are being written.
	stagedFolder  = "staged"
	damagedSuffix = ".damaged"
	// syncEvery keeps each sync short, because Raft's own syncs wait behind it.
	syncEvery = 1 << 20
)

func (s *Store) path(f File) string { return filepath.Join(s.cfg.Folder, f.Name()) }

func (s *Store) stagedPath(name string) string {
	return filepath.Join(s.cfg.Folder, stagedFolder, name)
}

// has reports whether this member has a cache of the right length. It does not read it.
func (s *Store) has(f File) bool {
	// A claim may move the file between the first two looks.
	return hasLength(s.path(f), f.Bytes) || hasLength(s.stagedPath(stagedName(f)), f.Bytes) ||
		hasLength(s.path(f), f.Bytes)
}

func hasLength(path string, length int64) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Size() == length
}

// openOwn opens this member's copy, after reading all of it. If that is missing or damaged, the
// error wraps [fs.ErrNotExist].
func (s *Store) openOwn(f File) (io.ReadCloser, error) {
	s.claim(f)
	path := s.path(f)
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	file, err := openChecked(path, info, f)
	switch {
	case err == nil:
		return file, nil
	case errors.Is(err, leanxmss.ErrCache), errors.Is(err, syscall.EIO), errors.Is(err, fs.ErrPermission):
		s.setAside(path, info, err)
		return nil, fmt.Errorf("%s is damaged: %w", path, fs.ErrNotExist)
	}
	return nil, err
}

func openChecked(path string, info fs.FileInfo, f File) (*os.File, error) {
	// Opening a named pipe would wait for a writer.
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%w: not a regular file", leanxmss.ErrCache)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	err = f.copy(io.Discard, file)
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// setAside renames a damaged file, so that it no longer counts as a copy, also after a restart.
func (s *Store) setAside(path string, damaged fs.FileInfo, reason error) {
	s.renaming.Lock()
	defer s.renaming.Unlock()
	present, err := os.Stat(path)
	if err != nil || !os.SameFile(present, damaged) {
		return
	}
	s.log.Error("damaged cache of a post-quantum key", "file", path, "error", reason)
	s.update(func(r *Report) { r.Damaged++ })
	if err := os.Rename(path, path+damagedSuffix); err != nil {
		s.log.Error("cannot rename damaged cache", "error", err)
	}
	s.repairSoon()
}

// put stores a cache that the state lists, if the content has its hash.
func (s *Store) put(f File, content io.Reader) error {
	written, err := s.write(f.Bytes, func(w io.Writer) error { return f.copy(w, content) })
	if err != nil {
		return err
	}
	defer os.Remove(written)
	return s.install(written, f)
}

// write returns the path of a new synced file, which the caller renames or removes.
func (s *Store) write(length int64, fill func(io.Writer) error) (path string, err error) {
	if err := errors.Join(s.checkFolder(), s.checkOwnRoom(length)); err != nil {
		return "", err
	}
	if _, err := atomicfile.MakeFolder(s.stagedPath("")); err != nil {
		return "", err
	}
	file, err := os.CreateTemp(s.stagedPath(""), "incomplete-*")
	if err != nil {
		return "", err
	}
	err = fill(&syncingWriter{file: file})
	if err == nil {
		err = file.Sync()
	}
	err = errors.Join(err, file.Close())
	if err == nil {
		return file.Name(), nil
	}
	_ = os.Remove(file.Name())
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return "", fmt.Errorf("%w: the disk of member %s is full: enlarge it", ErrNoRoom, s.cfg.Node.Status().NodeID)
	}
	return "", err
}

func (s *Store) checkFolder() error {
	if s.cfg.FolderLost == nil {
		return nil
	}
	return s.cfg.FolderLost()
}

// install gives a synced file that has the cache's hash its final name.
func (s *Store) install(from string, f File) error {
	s.renaming.Lock()
	err := os.Rename(from, s.path(f))
	s.renaming.Unlock()
	if err != nil {
		return err
	}
	_ = os.Remove(s.path(f) + damagedSuffix)
	return atomicfile.SyncFolder(s.cfg.Folder)
}

type syncingWriter struct {
	file     *os.File
	unsynced int
}

// Write implements io.Writer.
func (w *syncingWriter) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	w.unsynced += n
	if err != nil || w.unsynced < syncEvery {
		return n, err
	}
	w.unsynced = 0
	return n, w.file.Sync()
}
