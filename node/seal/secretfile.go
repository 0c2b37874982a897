package seal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	worldAccess  = 0o007
	maxFileBytes = 4096
	// fileTimeout bounds reading a file with a key or a passphrase.
	fileTimeout = 10 * time.Second
)

// readLocks holds one lock per file path, so that only one read of a file runs at a time. Each read
// that hangs would otherwise block another thread. A lock is a channel of capacity 1, which is full
// during the read.
var readLocks sync.Map

// readWithTimeout reads a file by running the callback in a goroutine. It gives up after
// fileTimeout, or when the context ends.
func readWithTimeout(ctx context.Context, path string, read func(path string) ([]byte, error)) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, fileTimeout,
		fmt.Errorf("the file system did not answer within %v", fileTimeout))
	defer cancel()
	stored, _ := readLocks.LoadOrStore(path, make(chan struct{}, 1))
	lock, _ := stored.(chan struct{})
	type result struct {
		text []byte
		err  error
	}
	results := make(chan result)
	go func() {
		select {
		case lock <- struct{}{}:
		case <-ctx.Done():
			return
		}
		text, err := read(path)
		<-lock
		select {
		case results <- result{text, err}:
		case <-ctx.Done():
			clear(text)
		}
	}()
	select {
	case r := <-results:
		return r.text, r.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w %s: %w", ErrKEK, path, context.Cause(ctx))
	}
}

// readSecret reads a small file, and rejects it if it is accessible to all users. The caller clears
// the result. Errors contain the path, but nothing of the content.
func readSecret(path string) ([]byte, error) {
	// O_NONBLOCK keeps the call from blocking if the path is a named pipe.
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKEK, err)
	}
	defer file.Close()
	info, err := file.Stat()
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrKEK, err)
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%w %s: not a regular file", ErrKEK, path)
	case info.Mode().Perm()&worldAccess != 0:
		return nil, fmt.Errorf("%w %s: mode %v is accessible to all users (chmod o= %s)",
			ErrKEK, path, info.Mode().Perm(), path)
	case info.Size() > maxFileBytes:
		return nil, fmt.Errorf("%w %s: larger than %d bytes", ErrKEK, path, maxFileBytes)
	}
	text := make([]byte, maxFileBytes)
	n, err := io.ReadFull(file, text)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		clear(text)
		return nil, fmt.Errorf("%w: %w", ErrKEK, err)
	}
	return text[:n], nil
}
