package schedule

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/keysteward/keysteward/node/atomicfile"
)

// temporaryPrefix is the prefix of the names of incomplete files.
const temporaryPrefix = ".keysteward-backup-"

// abandonedAfter is how old an incomplete file must be before it is deleted.
const abandonedAfter = 24 * time.Hour

// Folder stores backups in an existing folder, as files with mode 0600. It never creates the
// folder, because a missing folder can mean that a disk is not mounted.
type Folder struct {
	path string
	// isBelow marks a folder in the destination. The first file creates it.
	isBelow bool
}

// NewFolder returns a store for the folder at path. It does not access the folder yet.
func NewFolder(path string) *Folder { return &Folder{path: path} }

// String implements Store.
func (f *Folder) String() string { return f.path }

// Below implements Store.
func (f *Folder) Below(name string) Store {
	return &Folder{path: filepath.Join(f.path, name), isBelow: true}
}

func (f *Folder) create() error {
	err := os.Mkdir(f.path, 0o700)
	switch {
	case errors.Is(err, fs.ErrExist):
		return nil
	case err != nil:
		return err
	}
	return atomicfile.SyncFolder(filepath.Dir(f.path))
}

// Put implements Store. It writes a temporary file and renames it.
func (f *Folder) Put(ctx context.Context, name string, content io.WriterTo) (err error) {
	if f.isBelow {
		if err := f.create(); err != nil {
			return diskError(err)
		}
	}
	out, err := os.CreateTemp(f.path, temporaryPrefix+"*")
	if err != nil {
		return diskError(err)
	}
	defer func() {
		if err != nil {
			_ = out.Close()
			_ = os.Remove(out.Name())
		}
	}()
	buffered := bufio.NewWriterSize(contextWriter{ctx, out}, 1<<20)
	_, err = content.WriteTo(buffered)
	if err != nil {
		return diskError(err)
	}
	err = buffered.Flush()
	if err != nil {
		return diskError(err)
	}
	err = atomicfile.Replace(out, filepath.Join(f.path, name))
	if err != nil {
		return diskError(err)
	}
	return nil
}

// Open implements Store.
func (f *Folder) Open(_ context.Context, name string) (io.ReadCloser, error) {
	file, err := os.Open(filepath.Join(f.path, name))
	if err != nil {
		return nil, diskError(err)
	}
	return file, nil
}

// List implements Store. It also deletes old incomplete files.
func (f *Folder) List(context.Context) ([]Entry, error) {
	files, err := os.ReadDir(f.path)
	if f.isBelow && errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(filepath.Dir(f.path))
	}
	if err != nil {
		return nil, diskError(err)
	}
	var list []Entry
	for _, file := range files {
		info, err := file.Info()
		if err != nil || !info.Mode().IsRegular() {
			continue // The file was deleted in the meantime, or is not a backup.
		}
		if strings.HasPrefix(file.Name(), temporaryPrefix) {
			if time.Since(info.ModTime()) > abandonedAfter {
				_ = os.Remove(filepath.Join(f.path, file.Name()))
			}
			continue
		}
		list = append(list, Entry{Name: file.Name(), Bytes: info.Size()})
	}
	return list, nil
}

// Remove implements Store.
func (f *Folder) Remove(_ context.Context, name string) error {
	if err := os.Remove(filepath.Join(f.path, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return diskError(err)
	}
	return nil
}

// Reason implements Store.
func (f *Folder) Reason(err error) error { return diskError(err) }

// diskError wraps a file error in the matching error of this package, such as [ErrFull].
func diskError(err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %w", ErrMissing, err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: %w", ErrDenied, err)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}

// contextWriter stops a long write when the context ends.
type contextWriter struct {
	ctx context.Context
	out io.Writer
}

// Write implements io.Writer.
func (w contextWriter) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, fmt.Errorf("write backup: %w", err)
	}
	return w.out.Write(p)
}
