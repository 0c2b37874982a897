package schedule

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"time"

	"github.com/keysteward/keysteward/node/backup"
)

// ErrRead says that a stored backup cannot be read. Every error from the reader that [Read] returns wraps both ErrRead and the
// cause.
var ErrRead = errors.New("cannot read backup")

// Read returns the content of a stored backup. The argument stall is a timeout: the reader fails if the store delivers nothing
// for that long. A network folder that hangs would otherwise block its caller forever, and with it every later restore. The
// caller closes the reader.
func Read(ctx context.Context, store Store, name string, stall time.Duration) io.ReadCloser {
	in, out := io.Pipe()
	fail := func(reason error) {
		_ = out.CloseWithError(fmt.Errorf("%w %.200q from %s: %w", ErrRead, name, store, reason))
	}
	if _, _, valid := backup.ParseName(name); !valid || name != path.Base(name) {
		fail(fmt.Errorf("%w: this is not the name of a scheduled backup", ErrMissing))
		return in
	}
	ctx, cancel := context.WithCancel(ctx)
	watchdog := time.AfterFunc(stall, func() {
		fail(fmt.Errorf("%w: no data for %v", ErrAway, stall))
		cancel()
	})
	go func() {
		defer cancel()
		defer watchdog.Stop()
		if err := copyFrom(ctx, store, name, progressWriter{out, func() { watchdog.Reset(stall) }}); err != nil {
			fail(err)
			return
		}
		_ = out.Close()
	}()
	return in
}

func copyFrom(ctx context.Context, store Store, name string, out io.Writer) error {
	file, err := store.Open(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	if _, err := io.Copy(out, file); err != nil {
		return store.Reason(err)
	}
	return nil
}

// progressWriter reports each write.
type progressWriter struct {
	out    io.Writer
	report func()
}

// Write implements io.Writer.
func (w progressWriter) Write(p []byte) (int, error) {
	defer w.report()
	return w.out.Write(p)
}
