// Package reload follows the certificates, CAs, tokens and other settings in files while a process runs. Files are
// checked when they are used, so there is no goroutine, and nothing depends on how a file was replaced: in place, by
// renaming, or through a symbolic link as in Kubernetes.
package reload

import (
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Interval is the minimum time between two checks of a [Value]'s files.
const Interval = time.Second

var generation atomic.Uint64

// All makes all files count as changed, also those with their previous size and time. SIGHUP calls it.
func All() { generation.Add(1) }

// Files remembers the state of files without reading them. The zero value has none.
type Files struct {
	generation uint64
	seen       map[string]fs.FileInfo // nil for a missing file
}

// Add remembers files; call it before reading them. It ignores empty paths.
func (f *Files) Add(paths ...string) {
	if f.seen == nil {
		f.generation = generation.Load()
		f.seen = make(map[string]fs.FileInfo)
	}
	for _, path := range paths {
		if path != "" {
			f.seen[path], _ = os.Stat(path)
		}
	}
}

// Changed reports whether the files must be read again. That is never so if one is a pipe, which can be read only once.
func (f *Files) Changed() bool {
	changed := f.generation != generation.Load()
	for path, was := range f.seen {
		if was != nil && !was.Mode().IsRegular() && !was.IsDir() {
			return false
		}
		is, _ := os.Stat(path)
		changed = changed || !same(was, is)
	}
	return changed && len(f.seen) > 0
}

func same(a, b fs.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode()
}

// Value is what was last read from files without an error, so a file that is half written or has a mistake changes
// nothing. It is safe for concurrent use.
type Value[T any] struct {
	what string
	log  *slog.Logger
	read func(*Files) (T, error)

	mu      sync.Mutex
	checked time.Time
	files   Files
	value   T
	failure string // of the last read
}

// Watch calls read now, and again after a change of the files that read has added. what names them in the log, which
// may be nil.
func Watch[T any](what string, log *slog.Logger, read func(*Files) (T, error)) (_ *Value[T], err error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	v := &Value[T]{what: what, log: log, read: read, checked: time.Now()}
	v.value, err = read(&v.files)
	if err != nil {
		return nil, err
	}
	return v, nil
}

// Current returns the value, which is at most an [Interval] behind the files.
func (v *Value[T]) Current() T {
	v.mu.Lock()
	defer v.mu.Unlock()
	if time.Since(v.checked) < Interval && v.files.generation == generation.Load() {
		return v.value
	}
	v.checked = time.Now()
	if v.files.Changed() || v.failure != "" { // a failure can pass without a change, for example after chown
		v.replace()
	}
	return v.value
}

func (v *Value[T]) replace() {
	v.files = Files{}
	value, err := v.read(&v.files)
	switch {
	case err == nil:
		v.value = value
		v.failure = ""
		v.log.Info("file reloaded", "what", v.what)
	case err.Error() != v.failure:
		v.failure = err.Error()
		v.log.Error("invalid file: previous version stays in use", "what", v.what, "error", err)
	}
}
