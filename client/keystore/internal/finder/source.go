package finder

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// Source is content that can be read later. It is either a file on disk, which is read again each
// time, or data that is kept in memory, such as a file from an archive.
type Source struct {
	// Name is a path. An archive appears in the path as a folder, and FILE#2 means the second entry
	// of FILE.
	Name string
	data validator.Hidden[[]byte]
}

func inMemory(name string, data []byte) Source {
	return Source{Name: name, data: validator.Hide(&data)}
}

// Reader is an open Source.
type Reader interface {
	io.ReadSeekCloser
	io.ReaderAt
}

type memoryReader struct{ *bytes.Reader }

func (memoryReader) Close() error { return nil }

// Open opens the source. If it is a named pipe, Open does not wait for a writer.
func (s Source) Open() (Reader, error) {
	if data := s.data.Reveal(); data != nil {
		return memoryReader{bytes.NewReader(*data)}, nil
	}
	return os.OpenFile(s.Name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

// Bytes returns a copy of the content, or an error if it has more than limit bytes.
func (s Source) Bytes(limit int) ([]byte, error) {
	r, err := s.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return textfile.ReadAll(r, "the file", limit)
}

// Text returns a copy of the content in UTF-8.
func (s Source) Text() ([]byte, error) {
	raw, err := s.Bytes(textfile.MaxDocument)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Document(raw)
	if err != nil && json.Valid(raw) {
		// Accept valid JSON even if its text encoding is invalid. For example, a keystore's
		// "description" field may be in a legacy code page, which does not affect the key.
		return raw, nil
	}
	clear(raw)
	return text, err
}

// lookUp finds a regular file on disk or in an archive.
func (f *finder) lookUp(name string) (Source, bool) {
	if s, ok := f.unpacked.files[name]; ok {
		return s, true
	}
	info, err := os.Stat(name)
	return Source{Name: name}, err == nil && info.Mode().IsRegular()
}

// realPath returns the absolute path without symbolic links, which identifies a file that has
// several names.
func realPath(name string) string {
	if absolute, err := filepath.Abs(name); err == nil {
		name = absolute
	}
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		return resolved
	}
	return name
}

// parent returns the parent of a folder. Unlike filepath.Dir, it also works for "." and "..".
func parent(folder string) string { return filepath.Join(folder, "..") }

// contains reports whether name is the folder or below it.
func contains(folder, name string) bool {
	relative, err := filepath.Rel(folder, name)
	return err == nil && filepath.IsLocal(relative)
}

// ancestors returns the folder and its ancestors, nearest first. It climbs to the parent of the
// search root (f.root), or by the given number of levels, whichever leads higher.
func (f *finder) ancestors(folder string, levels int) []string {
	all := []string{folder}
	for (len(all) <= levels || contains(f.root, folder)) && parent(folder) != folder {
		folder = parent(folder)
		all = append(all, folder)
	}
	return all
}
