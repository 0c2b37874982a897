package access

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/textfile"
)

// watchedAgain is the minimum time between two checks of a file.
const watchedAgain = time.Second

const maxWatched = 1 << 20

// watched is a configuration file that is reloaded when it changes. If it becomes invalid, the
// previous version stays in use, so that callers keep their access after an editing error. If it is
// removed, its entries no longer apply.
type watched[T any] struct {
	what  string // kind of file, for the log
	path  string
	log   *slog.Logger
	parse func([]byte) (T, error)

	mu      sync.Mutex
	checked time.Time
	seen    fs.FileInfo // nil if the file is removed
	value   T
}

func watch[T any](what, path string, log *slog.Logger, parse func([]byte) (T, error)) (*watched[T], error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	w := &watched[T]{what: what, path: path, log: log, parse: parse, checked: time.Now()}
	var err error
	if w.value, w.seen, err = w.read(); err != nil {
		return nil, err
	}
	return w, nil
}

// current returns the content, which is at most a second old.
func (w *watched[T]) current() T {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refresh()
	return w.value
}

// refresh reloads the file if it has changed.
func (w *watched[T]) refresh() {
	if time.Since(w.checked) < watchedAgain {
		return
	}
	w.checked = time.Now()
	info, err := os.Stat(w.path)
	if err == nil && w.seen != nil && unchanged(w.seen, info) {
		return
	}
	value, info, err := w.read()
	if errors.Is(err, fs.ErrNotExist) {
		if w.seen != nil {
			w.log.Warn("file removed: its entries no longer apply", "what", w.what, "file", w.path)
		}
		w.value, w.seen = value, nil
		return
	}
	if err != nil {
		w.log.Error("invalid file: previous version stays in use", "what", w.what, "file", w.path, "error", err)
		return
	}
	w.value, w.seen = value, info
	w.log.Info("file reloaded", "what", w.what, "file", w.path)
}

func unchanged(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode()
}

func (w *watched[T]) read() (value T, info fs.FileInfo, err error) {
	f, err := os.Open(w.path)
	if err != nil {
		return value, nil, err
	}
	defer f.Close()
	if info, err = f.Stat(); err != nil {
		return value, nil, err
	}
	if info.Mode().Perm()&0o022 != 0 {
		return value, nil, fmt.Errorf("%s: mode %o allows others to write: run chmod go-w", w.path, info.Mode().Perm())
	}
	data, err := io.ReadAll(io.LimitReader(f, maxWatched+1))
	if err != nil {
		return value, nil, err
	}
	if len(data) > maxWatched {
		return value, nil, fmt.Errorf("%s: larger than %d bytes", w.path, maxWatched)
	}
	if data, err = textfile.Document(data); err == nil {
		value, err = w.parse(data)
	}
	if err != nil {
		return value, nil, fmt.Errorf("%s: %w", w.path, err)
	}
	return value, info, nil
}
