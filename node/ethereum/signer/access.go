package signer

import (
	"context"
	"errors"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func accessRequest(p *fsmpb.Pod, pubkey validator.PublicKey, m *message.Message) *shares.Request {
	r := &shares.Request{Pod: p, Key: pubkey, Slot: slotOf(m), Root: m.Root}
	switch {
	case m.Block != nil:
		r.Kind = shares.Block
	case m.Attestation != nil:
		r.Kind = shares.Attestation
	case m.Type == message.TypeSyncCommitteeMessage:
		r.Kind = shares.SyncMessage
	}
	return r
}

// checkAccess returns nil if [shares.Shares.Check] allows the request. Before refusing, this node
// catches up with the Raft log and checks again. If Check cannot decide locally, checkAccess asks
// the leader.
func (s *Signer) checkAccess(ctx context.Context, r *shares.Request) error {
	err := s.shares.Check(s.node.View(), r)
	if finalRefusal(err) != nil {
		if err := s.Update(ctx); err != nil {
			return err
		}
		err = s.shares.Check(s.node.View(), r)
	}
	if refusal := finalRefusal(err); refusal != nil {
		return refusedError(refusal)
	}
	if !errors.Is(err, shares.ErrAskLeader) {
		return err
	}
	checks := s.shareChecks
	// Only for a failed pod does the answer for a block differ from that for other messages.
	if r.Kind == shares.Block && s.node.View().PoolPod(r.Pod).GetWork() == fsmpb.PoolPod_WORK_FAILED {
		checks = s.blockChecks
	}
	return s.retry(ctx, func(ctx context.Context) error { return checks.ask(ctx, r.Pod, r.Key) })
}

// refuseIfCurrent runs check on this node's state and returns any refusal as an error. The local
// state may be stale, so after a refusal the node catches up with the leader and runs check again.
// Only that second result counts.
func (s *Signer) refuseIfCurrent(ctx context.Context, check func(*fsm.View) *fsm.Refusal) error {
	if check(s.node.View()) == nil {
		return nil
	}
	if err := s.Update(ctx); err != nil {
		return err
	}
	if refusal := check(s.node.View()); refusal != nil {
		return refusedError(refusal)
	}
	return nil
}

// newAccessBatcherFor returns a batcher that asks the leader whether a pod may sign messages of
// this kind. The argument path is the leader's HTTP endpoint for that question.
func (l *leaderClient) newAccessBatcherFor(path string, kind shares.Kind) *accessBatcher {
	return newAccessBatcher(func(ctx context.Context, k *fsmpb.KeysOfPod) (got leaderResponse, err error) {
		ctx, cancel := l.attemptContext(ctx)
		defer cancel()
		if l.node.Leads() {
			return l.accessHandler(kind)(ctx, k)
		}
		err = l.ask(ctx, path, k, &got)
		return got, err
	})
}
