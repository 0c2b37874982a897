package duty

import (
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// User describes who signs with a group of keys: a pod, or all pods of a shared pool together.
type User struct {
	Remote bool
	// Since is when the user got the keys, or was last paused.
	Since time.Time
	// Pause covers all of the user's keys. It is nil for keystores, which cannot be paused.
	Pause *fsmpb.Pause
	// OnChain has the user's duties in the last epoch that was read. It is zero if they are not
	// known.
	OnChain Group
	// IsSingleKey is set if OnChain has the duties of the one key that is judged.
	IsSingleKey bool
}

// UserOfKey describes who signs with a key that a pod holds or a pool shares.
func (j *Judge) UserOfKey(k *fsmpb.Key) *User {
	if pod := k.GetHolder(); k.GetState() == fsmpb.KeyState_KEY_STATE_HELD {
		return j.UserOfAllocation(j.view.Allocation(pod.GetNamespace(), pod.GetName()))
	}
	return j.UserOfPool(j.view.PoolByID(fsm.PoolID(k)))
}

// UserOfAllocation describes a pod with keys of its own.
func (j *Judge) UserOfAllocation(a *fsmpb.Allocation) *User {
	pod := a.GetPod()
	h := Holder{Pool: j.view.PoolName(a.GetPool()), Namespace: pod.GetNamespace(), Pod: pod.GetName()}
	return j.userOfPod(pod, h, j.past.grantedAt(a), a.GetRemote())
}

// UserOfPoolPod describes one pod of a shared pool.
func (j *Judge) UserOfPoolPod(m *fsmpb.PoolPod) *User {
	return j.userOfPod(m.GetPod(), Holder{Pool: j.view.PoolName(m.GetPool())}, wallTime(m.GetSinceWallMs()), true)
}

func (j *Judge) userOfPod(pod *fsmpb.Pod, h Holder, since time.Time, isRemote bool) *User {
	u := &User{Remote: isRemote, Since: since, OnChain: groupOf(j.now.OnChain, h)}
	if !isRemote {
		return u
	}
	targets := fsm.TargetsOfPod(pod, h.Pool)
	u.Since = LaterOf(since, j.lastPaused(targets...))
	if j.hasPauses {
		u.Pause = j.view.FirstPause(targets)
	}
	return u
}

// UserOfPool describes the pods of a shared pool as one user. That user is paused if the pool or
// all of its pods are. Its field Since is zero while no pod is ready.
func (j *Judge) UserOfPool(pool *fsmpb.Pool) *User {
	u := &User{Remote: true, OnChain: groupOf(j.now.OnChain, Holder{Pool: pool.GetName()})}
	u.Pause = pauseOfPool(j.view, pool.GetId())
	for m := range j.view.PoolPods(pool.GetId()) {
		pod := j.UserOfPoolPod(m)
		isReady := pod.Pause == nil && m.GetState() == fsmpb.PoolPod_STATE_READY
		if isReady && (u.Since.IsZero() || pod.Since.Before(u.Since)) {
			u.Since = pod.Since
		}
	}
	return u
}

// PoolTargets returns the targets of the pauses that cover a whole pool.
func PoolTargets(name string) []*fsmpb.PauseTarget {
	return []*fsmpb.PauseTarget{fsm.PoolTarget(name), fsm.AllTarget()}
}

// pauseOfPool returns the pause of a shared pool, or of its last pod if all its pods are paused.
func pauseOfPool(view *fsm.View, pool uint32) (pause *fsmpb.Pause) {
	name := view.PoolName(pool)
	pause = view.FirstPause(PoolTargets(name))
	if pause != nil {
		return pause
	}
	for m := range view.PoolPods(pool) {
		pause = view.FirstPause(fsm.TargetsOfPod(m.GetPod(), name))
		if pause == nil {
			break
		}
	}
	return pause
}
