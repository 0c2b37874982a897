package facts

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// KeyUser describes who signs with a group of keys: a pod, or all pods of a shared pool together.
type KeyUser struct {
	Remote bool
	// Since is when the user got the keys, or was last paused.
	Since time.Time
	// OnChain has the user's duties in the last epoch that was read. It is zero if they are not
	// known.
	OnChain watcher.Group
	// IsSingleKey is set if OnChain has the duties of the one key that is judged.
	IsSingleKey bool
}

// UserOf describes a pod as the user of its keys.
func (j *KeyJudge) UserOf(h shares.Holding) *KeyUser {
	pool := j.View.PoolName(h.Pool)
	u := &KeyUser{Remote: h.Remote, Since: httpserver.Time(j.Grants.SinceWallMs(h.Pod, h.SinceWallMs))}
	if h.Remote {
		u.Since = LaterOf(u.Since, j.LastPaused.LastPauseOf(fsm.TargetsOfPod(h.Pod, pool)...))
	}
	holder := watcher.Holder{Pool: pool}
	if h.PoolPod == nil {
		holder.Namespace = h.Pod.GetNamespace()
		holder.Pod = h.Pod.GetName()
	}
	u.OnChain = j.chainDutiesOf(holder)
	return u
}

// PoolTargets returns the targets of the pauses that cover a whole pool.
func PoolTargets(name string) []*fsmpb.PauseTarget {
	return []*fsmpb.PauseTarget{fsm.PoolTarget(name), fsm.AllTarget()}
}

// SharedPoolUser describes the pods of a shared pool as one [KeyUser]. It also returns a pause if
// the pool or all of its pods are paused.
func (j *KeyJudge) SharedPoolUser(pool *fsmpb.Pool) (*KeyUser, *fsmpb.Pause) {
	name := pool.GetName()
	u := &KeyUser{Remote: true, OnChain: j.chainDutiesOf(watcher.Holder{Pool: name})}
	var ofPods *fsmpb.Pause
	var first time.Time
	maySign := false
	for m := range j.View.PoolPods(pool.GetId()) {
		targets := fsm.TargetsOfPod(m.GetPod(), name)
		if pause := j.View.FirstPause(targets); pause != nil {
			ofPods = pause
			continue
		}
		maySign = true
		since := LaterOf(httpserver.Time(m.GetSinceWallMs()), j.LastPaused.LastPauseOf(targets...))
		if m.GetState() == fsmpb.PoolPod_STATE_READY && (first.IsZero() || since.Before(first)) {
			first = since
		}
	}
	u.Since = first
	if pause := j.View.FirstPause(PoolTargets(name)); pause != nil || maySign {
		return u, pause
	}
	return u, ofPods
}

func (j *KeyJudge) chainDutiesOf(h watcher.Holder) watcher.Group {
	if j.Chain == nil {
		return watcher.Group{}
	}
	i := slices.IndexFunc(j.Chain.Pods, func(g watcher.Group) bool { return g.Holder == h })
	if i < 0 {
		return watcher.Group{}
	}
	return j.Chain.Pods[i]
}
