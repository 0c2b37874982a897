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
	// scrubDelay keeps the check out of a node's start, and is the pause between two passes.
	scrubDelay = time.Minute
	// A pass takes scrubPass, or longer if it would read more than scrubRate bytes in a second.
	scrubPass = 24 * time.Hour
	scrubRate = 2 << 20
)

// scrub compares each cache with its hash, again and again. The order is random, so that a node
// that often restarts reaches all of them too.
func (s *Store) scrub(ctx context.Context) {
	for sleep.For(ctx, scrubDelay) == nil {
		files := slices.Collect(Files(s.cfg.Node.View()))
		rand.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
		for _, f := range files {
			content, err := s.openOwn(f)
			if err == nil {
				err = content.Close()
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				s.log.Warn("cannot check cache", "file", s.path(f), "error", err)
			}
			pause := max(scrubPass/time.Duration(len(files)), time.Duration(f.Bytes)*time.Second/scrubRate)
			if sleep.For(ctx, pause) != nil {
				return
			}
		}
	}
}
