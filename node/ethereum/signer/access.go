package signer

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// slotsAhead is how many slots in advance a pod of a shared pool may ask for a block or an attestation. If a later slot were
// allowed, the other pods could not sign with the key until that slot.
const slotsAhead = 2

// checkAccess returns nil if the pod may use the key for this slot. Every request of a pod passes it, and nothing that it refuses
// is written to the log. The key must be allocated to the pod, or be in the pod's share of a shared pool. Otherwise a compromised
// pod could block the keys of the other pods.
func (s *Signer) checkAccess(ctx context.Context, p *fsmpb.Pod, pubkey validator.PublicKey, slot uint64) error {
	// All checks use the same state, so that a pod that is joining or leaving cannot pass between them.
	var view *fsm.View
	if err := s.refuseIfCurrent(ctx, func(latest *fsm.View) *fsm.Refusal {
		view = latest
		return view.RefuseSigner(p, pubkey[:])
	}); err != nil {
		return err
	}
	if proto.Equal(view.Key(pubkey[:]).GetHolder(), p) {
		return nil
	}
	if present := s.chain.slot(s.clock.now()); slot > present+slotsAhead {
		return refusedError(fsm.RefuseSlot(slot, present))
	}
	if s.shares.MaySign(view.PoolPod(p), pubkey) {
		return nil
	}
	// Ask the leader before refusing. This node's state may be behind, or the key may have been in the pod's share so
	// briefly that this node missed it.
	return s.retry(ctx, func(ctx context.Context) error { return s.shareChecks.ask(ctx, p, pubkey) })
}

// refuseIfCurrent returns the refusal that check finds in this node's state. It catches up and checks again before it refuses,
// because the state may be behind.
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

// checkShares asks the leader which of the keys the pod may use.
func (l *leader) checkShares(ctx context.Context, k *fsmpb.KeysOfPod) (got answer, err error) {
	ctx, cancel := l.attempt(ctx)
	defer cancel()
	if l.node.Leads() {
		return l.holder(ctx, k)
	}
	err = l.ask(ctx, HolderPath, k, &got)
	return got, err
}

// refuseShare returns a refusal if the key is outside the pod's share. It runs on the leader, after the state machine has
// accepted the pod as a signer for the key.
func (l *leader) refuseShare(view *fsm.View, p *fsmpb.Pod, pubkey []byte) *fsm.Refusal {
	member := view.PoolPod(p)
	if member == nil || proto.Equal(view.Key(pubkey).GetHolder(), p) || l.shares.MaySign(member, validator.PublicKey(pubkey)) {
		return nil
	}
	return &fsm.Refusal{Code: NotInShare, Detail: fmt.Sprintf("key 0x%x is in the share of other pods: remove it from the client", pubkey)}
}

// nameOf identifies a pod for limits. It leaves out the UID, because a caller can choose any, even that of another pod.
func nameOf(p *fsmpb.Pod) string { return p.GetNamespace() + "/" + p.GetName() }
