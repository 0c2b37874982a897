// Package reload picks up changes to certificates, CAs, tokens and other settings in files while a
// process runs. Files are checked when they are used, so nothing needs to be started or stopped. It
// does not matter how a file is replaced: in place, by renaming, or through a symbolic link as in
// Kubernetes.
package reload

import (
	"io/fs"
	"log/slog"
	"os"
	"sync/atomic"
	"time"
)

// Interval is the minimum time between two checks of a [Value]'s files.
const Interval = time.Second

var generation atomic.Uint64

// All forces all tracked files to be read again, even if their size and modification time have not
// changed. It is called on SIGHUP.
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

// Changed reports whether the files must be read again. It always returns false if one of them is a
// pipe or another special file, because a pipe can be read only once.
func (f *Files) Changed() bool {
	changed := f.generation != generation.Load()
	for path, was := range f.seen {
		if was != nil && !was.Mode().IsRegular() && !was.IsDir() {
			return false
		}
		is, _ := os.Stat(path)
		changed = changed || !sameFileInfo(was, is)
	}
	return changed && len(f.seen) > 0
}

func sameFileInfo(a, b fs.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode()
}

// Value holds a value that was read from files. It keeps the result of the last successful read, so
// a file that is half written, invalid or on a file system that hangs has no effect. It is safe for
// concurrent use.
type Value[T any] struct {
	read    func(*Files) (T, error)
	checker Checker
	value   atomic.Pointer[T]

	// The fields below need no lock, because only the checker's callbacks use them. checked and
	// generation describe the start of the last check.
	checked    time.Time
	generation uint64
	files      Files
	// failure is the error text of the last read. It is empty if that read succeeded.
	failure string
}

// Watch loads a value from files with the callback read, and returns a [Value] that reloads it when
// the files change. The callback must call [Files.Add] for each file that it uses. The first
// argument describes the files in log messages. log may be nil.
func Watch[T any](what string, log *slog.Logger, read func(*Files) (T, error)) (*Value[T], error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	v := &Value[T]{read: read, checked: time.Now(), generation: generation.Load()}
	v.checker = Checker{What: what, Log: log, Due: v.due, Check: v.check}
	value, err := read(&v.files)
	if err != nil {
		return nil, err
	}
	v.value.Store(&value)
	return v, nil
}

// Current returns the value. A change to the files takes up to one [Interval] to show in the
// result.
func (v *Value[T]) Current() T {
	v.checker.Refresh()
	return *v.value.Load()
}

func (v *Value[T]) due() bool {
	return time.Since(v.checked) >= Interval || v.generation != generation.Load()
}

func (v *Value[T]) check() {
	v.checked = time.Now()
	v.generation = generation.Load()
	// After a failure, read even unchanged files again, because a fix such as chown is not detected
	// as a change.
	if v.files.Changed() || v.failure != "" {
		v.replace()
	}
}

func (v *Value[T]) replace() {
	v.files = Files{}
	value, err := v.read(&v.files)
	switch {
	case err == nil:
		v.value.Store(&value)
		v.failure = ""
		v.checker.Log.Info("file reloaded", "what", v.checker.What)
	case err.Error() != v.failure:
		v.failure = err.Error()
		v.checker.Log.Error("invalid file: previous version stays in use", "what", v.checker.What, "error", err)
	}
}
