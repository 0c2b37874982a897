package pods

import (
	"context"
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// auditName identifies the controller in audit records.
const auditName = "pods"

// maxWithdrawn is the maximum number of key requests that one iteration of the control loop
// withdraws.
const maxWithdrawn = 64

// withdraw cancels the key requests of pods that were deleted a while ago and not replaced.
// Otherwise such a request could trigger a deposit, which would stake ETH for a pod that does not
// exist. No key moves to another pod, so no proof of termination is required.
func (l *controlLoop) withdraw(ctx context.Context, view *fsm.View) error {
	taken := 0
	for request := range view.Requests() {
		if taken == maxWithdrawn {
			return nil
		}
		pod := request.GetPod()
		if !l.w.isAbandoned(pod) {
			continue
		}
		taken++
		_, err := l.session.Propose(ctx, &fsmpb.Command{
			Caller: fsmpb.ControllerCaller(auditName),
			Body: fsmpb.BodyOf(&fsmpb.Release{
				Namespace: pod.GetNamespace(), Pod: pod.GetName(), PodUid: pod.GetUid(), Code: podproof.CodeGone,
			}),
		})
		if err != nil && !errors.Is(err, fsm.Refused(fsm.NotFound)) && !errors.Is(err, fsm.Refused(fsm.StaleFence)) {
			return fmt.Errorf("withdraw the key request of pod %s: %w", pod.FullName(), err)
		}
		l.w.log.Info("key request of deleted pod withdrawn",
			"pod", pod.FullName(), "uid", pod.GetUid(), "keys", request.GetKeys())
	}
	return nil
}

// isAbandoned reports whether a pod was deleted a while ago and not replaced.
func (w *Watcher) isAbandoned(pod *fsmpb.Pod) bool {
	w.mu.RLock()
	defer w.mu.RUnlock()
	l := w.listWatchOf(pod.GetNamespace())
	past := w.pastPods[pod.GetUid()]
	isWatched := l != nil && l.synced && l.problem.code == ""
	if !isWatched || past == nil || !past.deleted {
		return false
	}
	isDue := w.cfg.now().Sub(past.at) >= w.cfg.withdrawAfter
	isReplaced := w.pods[podName{pod.GetNamespace(), pod.GetName()}] != nil
	return isDue && !isReplaced
}
