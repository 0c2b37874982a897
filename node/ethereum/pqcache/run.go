package pqcache

import (
	"context"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/sleep"
)

// Run fetches the caches that this member lacks, checks those that it has, and as the leader copies
// them to the backups, until the context ends. Without a post-quantum key, it only waits.
func (s *Store) Run(ctx context.Context) {
	sleep.UnlessCalled(ctx, s.cfg.StartDelay, s.wake)
	for view := s.cfg.Node.View(); !hasKeys(view); view = s.cfg.Node.View() {
		if !view.WatchPQKeys().Wait(ctx.Done()) {
			return
		}
	}
	var tasks sync.WaitGroup
	tasks.Go(func() { (&repairer{Store: s}).run(ctx) })
	tasks.Go(func() { s.scrub(ctx) })
	if s.cfg.Backups != nil {
		tasks.Go(func() { s.keepSaved(ctx) })
	}
	tasks.Wait()
}

func hasKeys(view *fsm.View) bool {
	for range view.PQKeys() {
		return true
	}
	return false
}

// await waits for a change of the keys since the view, or for wake, but at most for limit.
func await(ctx context.Context, view *fsm.View, wake <-chan struct{}, limit time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		defer cancel()
		view.WatchPQKeys().Wait(ctx.Done())
	})
	sleep.UnlessCalled(ctx, limit, wake)
	cancel()
	watching.Wait()
}
