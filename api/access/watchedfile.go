package access

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"

	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/textfile"
)

const maxWatchedFileBytes = 1 << 20

// watchedFile is a configuration file that is reloaded when it changes. If it becomes invalid, the
// previous version stays in use, so that callers keep their access after an editing error. If it is
// removed, its entries no longer apply.
type watchedFile[T any] struct {
	load func() parsedFile[T]
}

// parsedFile is the content of a [watchedFile].
type parsedFile[T any] struct {
	entries T
	ignored []IgnoredEntry
}

func (w *watchedFile[T]) current() T { return w.load().entries }

func (w *watchedFile[T]) ignored() []IgnoredEntry { return w.load().ignored }

func watchFile[T any](
	what, path string, log *slog.Logger, parse func([]byte) (parsedFile[T], error),
) (*watchedFile[T], error) {
	started := false
	file, err := reload.Watch(what+" "+path, log, func(files *reload.Files) (parsedFile[T], error) {
		files.Add(path)
		value, err := readWatchedFile(path, parse)
		for i, e := range value.ignored {
			value.ignored[i].File = path
			if log != nil {
				log.Warn("entry with an empty field is ignored", "file", path, "entry", e.Entry, "field", e.Field)
			}
		}
		if !started || !errors.Is(err, fs.ErrNotExist) {
			return value, err
		}
		if log != nil {
			log.Warn("file removed: its entries no longer apply", "what", what, "file", path)
		}
		return value, nil
	})
	if err != nil {
		return nil, err
	}
	started = true
	return &watchedFile[T]{load: file.Current}, nil
}

func readWatchedFile[T any](path string, parse func([]byte) (T, error)) (value T, err error) {
	f, err := os.Open(path)
	if err != nil {
		return value, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return value, err
	}
	if info.Mode().Perm()&0o022 != 0 {
		return value, fmt.Errorf("%s: mode %o lets other users write to the file: "+
			"run chmod go-w", path, info.Mode().Perm())
	}
	data, err := io.ReadAll(io.LimitReader(f, maxWatchedFileBytes+1))
	if err != nil {
		return value, err
	}
	if len(data) > maxWatchedFileBytes {
		return value, fmt.Errorf("%s: larger than %d bytes", path, maxWatchedFileBytes)
	}
	data, err = textfile.Document(data)
	if err == nil {
		value, err = parse(data)
	}
	if err != nil {
		return value, fmt.Errorf("%s: %w", path, err)
	}
	return value, nil
}
