package signer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ratelimit"
)

// These constants limit how often a pod may join a shared pool, leave it or change its state. Even
// a client in a crash loop stays below the limit. Many pods can share one token or certificate, so
// the limit per credential is changingPods times as high. That lets all pods of the largest pool
// start at once.
const (
	changesPerSecond = 0.2
	changesBurst     = 20
	changingPods     = 100
)

// shareAnswer is the leader's response to a pod's status report.
type shareAnswer struct {
	Share   shares.Share `json:"share"`
	Refused *refusalJSON `json:"refused,omitempty"`
}

// Share sends a pod's status report to the leader, and returns the keys that the pod should use
// (its share). The errors are the same as for [Signer.Sign].
func (s *Signer) Share(ctx context.Context, r *shares.Report) (shares.Share, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	s.clients.recordFindings(time.Now(), r.Pod, r.Client)
	s.clients.recordKeystores(s.node.View(), r)
	r.Client = shares.ClientFindings{}
	r.Keystores = shares.KeystorePage{}
	var got shareAnswer
	err := s.retry(ctx, func(ctx context.Context) (err error) {
		ctx, cancel := s.leader.attemptContext(ctx)
		defer cancel()
		if s.node.Leads() {
			got, err = s.answerReport(ctx, r)
			return err
		}
		return s.leader.ask(ctx, SharePath, r, &got)
	})
	if err == nil && got.Refused != nil {
		err = refusedError(&fsm.Refusal{Code: got.Refused.Code, Detail: got.Refused.Detail})
	}
	return got.Share, err
}

func (s *Signer) answerReport(ctx context.Context, r *shares.Report) (got shareAnswer, err error) {
	if err := cmp.Or(s.leader.node.MissedRestore(), s.leader.node.WrongNetwork()); err != nil {
		return got, err
	}
	// Handle one report at a time per pod name. Otherwise concurrent reports with different UIDs
	// could all find the name free and join.
	leave, err := s.reporting.Enter(ctx, r.Pod.FullName())
	if err != nil {
		return got, fmt.Errorf("waiting for an earlier report of pod %s: %w", r.Pod.FullName(), err)
	}
	defer leave()
	// Verify the leadership before telling a pod that it has left its pool. A deposed leader may
	// have missed that the pod joined, and would report success while the pod is still in the pool.
	if r.State == shares.Left {
		if err := s.node.ReadBarrier(ctx); err != nil {
			return got, err
		}
	}
	if r.MustNotJoin && r.Joins() && s.node.View().PoolPod(r.Pod) == nil {
		return shareAnswer{
			Refused: &refusalJSON{fsm.WrongState, "the pod has just left its pool: repeat the report to join again"},
		}, nil
	}
	// Finish this report even if the caller disconnects, because the next report must see its
	// outcome.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timeout)
	defer cancel()
	got.Share, err = s.shares.Report(ctx, r)
	if refusal := finalRefusal(err); refusal != nil {
		return shareAnswer{Refused: &refusalJSON{refusal.Code, refusal.Detail}}, nil
	}
	return got, err
}

func (s *Signer) awaitReportTurn(ctx context.Context, p *fsmpb.Pod) (leave func(), err error) {
	return s.scheduler.acquire(ctx, p.FullName(), lowestUrgency, s.chain.slot(s.clock.Now()))
}

// TrackPods records which pods of shared pools work, until the leadership session ends. The leader
// must run it.
func (s *Signer) TrackPods(ctx context.Context, session shares.Session) error {
	return s.shares.Run(ctx, limitedSession{session, s.changes})
}

// limitedSession rate-limits the Raft commands that result from pods' status reports. Such commands
// are expensive: each adds a log entry and an audit record, and makes every node redistribute the
// pool's keys. Commands that the leader initiates itself have no Caller, and are not limited.
type limitedSession struct {
	shares.Session

	changes *ratelimit.Pods
}

// Propose implements [shares.Session].
func (l limitedSession) Propose(ctx context.Context, cmd *fsmpb.Command) (any, error) {
	by := cmd.GetCaller()
	p := cmd.GetSetPoolPod().GetPod().GetPod()
	// While a restore is unconfirmed, the state machine would refuse the command, and the proxy
	// would repeat its report every second. These repeats must not use up the rate limit.
	if l.View().RestoreOpen() {
		return nil, &fsm.Refusal{Code: fsm.RestoreUnconfirmed, Detail: restoreIsOpen}
	}
	caller := by.GetMethod() + " " + by.GetCredential()
	if by != nil && l.changes.Take(caller, p.GetNamespace(), p.GetName(), time.Now()) > 0 {
		return nil, &fsm.Refusal{
			Code: TooManyChanges,
			Detail: fmt.Sprintf(
				"pod %s joins, leaves or changes its state too often: check its validator client", p.FullName()),
		}
	}
	return l.Session.Propose(ctx, cmd)
}

// finalRefusal returns the refusal that err wraps, if any. It returns nil for fsm.StaleSession,
// because the next leader may accept the request.
func finalRefusal(err error) (refusal *fsm.Refusal) {
	if errors.As(err, &refusal) && refusal.Code != fsm.StaleSession {
		return refusal
	}
	return nil
}
