// Package reload picks up changes to certificates, CAs, tokens and other settings in files while a process runs. Files are
// checked when they are used, so the package needs no goroutine. It does not matter how a file is replaced: in place, by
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

// All forces all tracked files to be read again, even if their size and modification time have not changed. It is called on
// SIGHUP.
func All() { generation.Add(1) }

// Files remembers the metadata of files in order to detect changes. The zero value tracks no files.
type Files struct {
	generation uint64
	// seen maps each path to its metadata, which is nil for a missing file.
	seen map[string]fs.FileInfo
}

// Add records the current metadata of files. Call it before reading them. It ignores empty paths.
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

// Changed reports whether the files must be read again. It always returns false if one of them is a pipe or another special
// file, because a pipe can be read only once.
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

// Value holds a value that was read from files. It keeps the result of the last successful read, so a file that is half
// written or invalid has no effect. It is safe for concurrent use.
type Value[T any] struct {
	what string
	log  *slog.Logger
	read func(*Files) (T, error)

	mu      sync.Mutex
	checked time.Time
	files   Files
	value   T
	// failure is the error text of the last read. It is empty if that read succeeded.
	failure string
}

// Watch calls read once, and returns a [Value] that calls it again when the files change. read must call [Files.Add] for
// each file that it uses. The string what describes the files in log messages. log may be nil.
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

// Current returns the value. A change to the files takes up to one [Interval] to show in the result.
func (v *Value[T]) Current() T {
	v.mu.Lock()
	defer v.mu.Unlock()
	if time.Since(v.checked) < Interval && v.files.generation == generation.Load() {
		return v.value
	}
	v.checked = time.Now()
	// After a failure, read even unchanged files again, because a fix such as chown is not detected as a change.
	if v.files.Changed() || v.failure != "" {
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
