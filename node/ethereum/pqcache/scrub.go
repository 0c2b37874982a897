package pqcache

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// scrubDelay keeps the check out of a node's start.
	scrubDelay = time.Minute
	// A pass begins every scrubPass, if it can at a pace of scrubRate bytes in a second.
	scrubPass = 24 * time.Hour
	scrubRate = 2 << 20
)

// scrub compares each cache with its hash, again and again. The order is random, so that a node
// that often restarts reaches all of them too.
func (s *Store) scrub(ctx context.Context) {
	for next := time.Now().Add(scrubDelay); sleep.For(ctx, time.Until(next)) == nil; {
		next = time.Now().Add(scrubPass)
		files := slices.Collect(Files(s.cfg.Node.View()))
		//nolint:gosec // the order need not be secret
		rand.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
		for _, f := range files {
			content, err := s.openOwn(f)
			if err == nil {
				err = content.Close()
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				s.log.Warn("cannot check cache", "file", s.path(f), "error", err)
			}
			pause := max(minRest, time.Duration(f.Bytes)*time.Second/scrubRate)
			if sleep.For(ctx, pause) != nil {
				return
			}
		}
	}
}
