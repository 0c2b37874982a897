package lease

import (
	"context"
	"time"
)

const (
	guardEvery = 50 * time.Millisecond
	logEvery   = time.Minute
)

// guard kills the pod's other processes whenever the pod is not allowed to sign. It does so
// repeatedly, because containers can restart. During the grace period before the lease's deadline,
// it first sends them SIGTERM.
func (k *Keeper) guard(ctx context.Context) error {
	tick := time.NewTicker(guardEvery)
	defer tick.Stop()
	var terminatedAt, loggedAt time.Duration
	for {
		state, left, detail := k.Status()
		now := k.cfg.Clock()
		switch {
		case !state.MaySign():
			log := loggedAt == 0 || now-loggedAt > logEvery
			if log {
				k.cfg.Logger.Error("signing not allowed: killing the pod's processes", "state", state, "reason", detail)
				loggedAt = now
			}
			k.stopOthers(Process.Kill, log)
		case state == Held && left <= k.cfg.Grace:
			if terminatedAt == 0 || now-terminatedAt > k.cfg.Grace {
				k.cfg.Logger.Warn("lease expires soon: stopping the pod's processes", "left", left, "reason", detail)
				k.stopOthers(Process.Terminate, true)
				terminatedAt = now
			}
		default:
			terminatedAt = 0
			loggedAt = 0
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

func (k *Keeper) stopOthers(stop func(Process) error, log bool) {
	others, err := k.cfg.Others()
	if err != nil && log {
		k.cfg.Logger.Error("cannot list the pod's processes", "error", err)
	}
	for _, p := range others {
		if err := stop(p); err != nil && log {
			k.cfg.Logger.Error("cannot stop process: run as the same user", "process", p, "error", err)
		}
	}
}
