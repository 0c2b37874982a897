package main

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

// measureSharedStart starts all pods together: first in a new pool, and in further rounds after all
// processes were killed.
func measureSharedStart(ctx context.Context, b *bench) error {
	return b.withSharedPool(ctx, "shared-start", func(ctx context.Context, s *sharedBench) error {
		busy := exec.CommandContext(ctx, "sh", "-c", "while :; do :; done")
		if err := busy.Start(); err != nil {
			return fmt.Errorf("keep a core busy: %w", err)
		}
		defer func() {
			_ = busy.Process.Kill()
			_ = busy.Wait()
		}()
		for round := range b.rounds {
			if round > 0 {
				if err := s.cutPower(ctx); err != nil {
					return err
				}
			}
			running, stop := context.WithCancel(ctx)
			err := s.add(s.startPods(running, fmt.Sprintf("start %d beside a busy core", round+1)))
			stop()
			s.pods.wait()
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// cutPower kills and restarts all nodes. It returns when the stopped pods have lost their keys, so
// that each must join again.
func (s *sharedBench) cutPower(ctx context.Context) error {
	if err := s.cluster.restartAll(ctx); err != nil {
		return fmt.Errorf("restart all nodes: %w", err)
	}
	if err := sleep.For(ctx, mainnetSlot); err != nil {
		return err
	}
	err := poll(ctx, loadTimeout, func() bool {
		pool, err := s.pool.Get(ctx)
		if err != nil || slices.ContainsFunc(pool.Pods, func(p wire.PoolPod) bool { return p.Share > 0 }) {
			time.Sleep(time.Second)
			return false
		}
		return s.cluster.caughtUp(ctx)
	})
	if err != nil {
		return fmt.Errorf("wait until the stopped pods have lost their keys: %w", err)
	}
	return nil
}

// startPods starts all pods together, and measures until each has loaded its share and no other
// key.
func (s *sharedBench) startPods(ctx context.Context, name string) ([]figure, error) {
	logProgress(fmt.Sprintf("  %s; they can attest from %s",
		name, s.pods.chain.Start(s.firstSlot).Format(time.TimeOnly)))
	termBefore, err := s.cluster.highestTerm(ctx)
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	if err := s.pods.add(ctx, s.sharedPods); err != nil {
		return nil, err
	}
	joined := time.Since(begin)
	if err := s.awaitLoaded(ctx, 2*s.sharedKeys); err != nil {
		return nil, err
	}
	termAfter, err := s.cluster.highestTerm(ctx)
	if err != nil {
		return nil, err
	}
	s.hadProblems = s.hadProblems || termAfter > termBefore
	return []figure{
		{Name: name + ": until each has keys", Unit: "s", Value: joined.Seconds()},
		{Name: name + ": until each has loaded just its share", Unit: "s", Value: time.Since(begin).Seconds()},
		{Name: name + ": elections", Unit: "terms", Value: float64(termAfter - termBefore)},
	}, nil
}
