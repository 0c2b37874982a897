package consensus

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// A leader is abandoned once a majority considers it down and rejects its requests. Such a leader
// normally steps down when its lease ends. But stepping down needs Raft's main loop, which may be
// waiting for the disk. So a leader with a slow disk "gives way" without that loop: its transport
// sends nothing more in this term, and its session ends, so that its clients go to another node.

var errGaveWay = errors.New("this node has given up leadership because its disk hangs")

// GiveWayIfDiskHangs returns once this leader has been abandoned while its disk is slow, or when
// the context ends. The caller must cancel the context when leadership ends.
func (r *Raft) GiveWayIfDiskHangs(ctx context.Context) {
	began := time.Now()
	r.leadsSince.Store(&began)
	defer r.leadsSince.CompareAndSwap(&began, nil)
	defer r.detector.leadershipEnded(r.CurrentTerm(), began)
	timeout := r.cfg.HeartbeatTimeout
	for ctx.Err() == nil {
		sleep.UnlessCalled(ctx, max(timeout/ticksPerTimeout, timeout/2-r.waits.longest()), r.abandonSignal)
		term := r.CurrentTerm()
		if r.waits.delay().perWrite() < timeout/2 {
			continue
		}
		replaceable := r.abandonedTerm.Load() == term
		delay := r.waits.delay()
		if !replaceable || delay.perWrite() < timeout/2 || r.State() != raft.Leader || r.CurrentTerm() != term {
			continue
		}
		r.trans.silenceTerm(term)
		r.broadcastAbandon(term)
		r.cfg.Host.GaveWay(term, max(delay.pending, delay.steady))
		return
	}
}

func (r *Raft) noteAbandoned(term uint64) {
	r.abandonedTerm.Store(term)
	select {
	case r.abandonSignal <- struct{}{}:
	default:
	}
}
