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

// Source is a file on disk, which is read again when needed, or a part of a file in memory.
type Source struct {
	// Name is a path. An archive counts as a folder, and FILE#2 is the second entry of a file.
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

// Open does not wait for a pipe to get a writer.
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
	if err != nil && json.Valid(raw) { // a description in an old code page does no harm
		return raw, nil
	}
	clear(raw)
	return text, err
}

// lookUp returns a regular file on disk or in an archive.
func (f *finder) lookUp(name string) (Source, bool) {
	if s, ok := f.unpacked.files[name]; ok {
		return s, true
	}
	info, err := os.Stat(name)
	return Source{Name: name}, err == nil && info.Mode().IsRegular()
}

// realPath identifies a file that has several names.
func realPath(name string) string {
	if absolute, err := filepath.Abs(name); err == nil {
		name = absolute
	}
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		return resolved
	}
	return name
}

// parent also works for "." and "..", unlike filepath.Dir.
func parent(folder string) string { return filepath.Join(folder, "..") }

// contains reports whether name is the folder or below it.
func contains(folder, name string) bool {
	relative, err := filepath.Rel(folder, name)
	return err == nil && filepath.IsLocal(relative)
}

// upward returns the folder and those above it, up to the parent of the root, or for the given
// number of levels if that is further.
func (f *finder) upward(folder string, levels int) []string {
	all := []string{folder}
	for (len(all) <= levels || contains(f.root, folder)) && parent(folder) != folder {
		folder = parent(folder)
		all = append(all, folder)
	}
	return all
}
