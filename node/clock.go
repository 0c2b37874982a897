package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// tick advances cluster time: at every interval it proposes the time that has elapsed on the
// monotonic clock. Time without a leader is not counted.
//
// tick also detects a leader that keeps its leadership but cannot commit: after several failed
// ticks in a row, the node stops. tick counts the failures instead of measuring how long they last,
// so that a node does not stop merely because its process was paused. A leader that lacks processor
// time, or that has applied other entries meanwhile, is only slow.
func (s *Session) tick(ctx context.Context) {
	ticker := time.NewTicker(s.node.cfg.TickInterval)
	defer ticker.Stop()
	last := time.Now()
	failures := 0
	allowed := max(2, int(s.node.cfg.CommitTimeout/s.node.cfg.TickInterval))
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now := time.Now()
		applied := s.node.replica.applied.Load()
		err := s.logTick(ctx, now.Sub(last))
		// Treat a tick with an unknown outcome as applied, so that the same time is never counted
		// twice.
		if err == nil || errors.Is(err, ErrUnknownOutcome) {
			last = now
		}
		switch {
		case ctx.Err() != nil:
			return
		case err == nil, s.node.replica.applied.Load() > applied:
			failures = 0
		case cannotCommit(err) && !s.node.starved():
			failures++
		}
		if failures > allowed {
			s.node.fail(fmt.Errorf("leader cannot commit log entries: %w", err))
			return
		}
	}
}

func (s *Session) logTick(ctx context.Context, elapsed time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, s.node.cfg.CommitTimeout)
	defer cancel()
	_, err := s.Propose(ctx, &fsmpb.Command{
		Caller: fsmpb.ControllerCaller("clock"),
		Body:   fsmpb.BodyOf(&fsmpb.Tick{ElapsedMs: uint64(max(0, elapsed.Milliseconds()))}),
	})
	return err
}
