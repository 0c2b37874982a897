package kubefile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const (
	// lockTimeout is how long another program may keep the lock. kubectl needs it for only
	// milliseconds.
	lockTimeout    = 5 * time.Second
	lockRetryDelay = 20 * time.Millisecond
)

// lock creates the lock file NAME.lock for each path, as kubectl does and in the same order. It
// also creates missing folders.
func lock(ctx context.Context, paths []string) (unlock func(), err error) {
	var taken []string
	unlock = func() {
		for _, name := range taken {
			_ = os.Remove(name)
		}
	}
	sorted := slices.Sorted(slices.Values(paths))
	for _, path := range slices.Compact(sorted) {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			unlock()
			return nil, err
		}
		if err := lockOne(ctx, path+".lock"); err != nil {
			unlock()
			return nil, err
		}
		taken = append(taken, path+".lock")
	}
	return unlock, nil
}

// lockOne waits for the lock and takes it. It fails if the same lock file exists for longer than
// lockTimeout.
func lockOne(ctx context.Context, name string) error {
	ticks := time.NewTicker(lockRetryDelay)
	defer ticks.Stop()
	var held os.FileInfo
	var since time.Time
	for {
		f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL, 0o600)
		if err == nil {
			return f.Close()
		}
		if !errors.Is(err, os.ErrExist) {
			return err
		}
		now, err := os.Lstat(name)
		if err == nil && (held == nil || !os.SameFile(held, now) || !held.ModTime().Equal(now.ModTime())) {
			held = now
			since = time.Now()
		}
		if held != nil && time.Since(since) > lockTimeout {
			return errLocked(name, context.DeadlineExceeded)
		}
		select {
		case <-ticks.C:
		case <-ctx.Done():
			return errLocked(name, ctx.Err())
		}
	}
}

func errLocked(name string, cause error) error {
	return fmt.Errorf(
		"%s exists, because kubectl or keysteward is writing the kubeconfig; delete it if neither is running: %w",
		name, cause)
}
