package signer

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/failpoint"
)

// These refusal codes do not come from the state machine. A node decides them on its own, because they play no part in
// slashing protection.
const (
	WrongRecipient fsm.Code = "fee-recipient"
	NotInShare     fsm.Code = "not-in-share"
)

// slotsAhead is how many slots in advance a pod of a shared pool may ask for a block or an attestation. If a later slot were
// allowed, the other pods could not sign with the key until that slot.
const slotsAhead = 2

// checkShare ensures that a pod of a shared pool signs only with the keys assigned to it (its share), and not too far in
// advance. Otherwise a compromised pod could block the keys of the other pods.
func (s *Signer) checkShare(ctx context.Context, p *fsmpb.Pod, pubkey validator.PublicKey, m *message.Message) error {
	view := s.node.View()
	member := view.PoolPod(p)
	if member == nil || proto.Equal(view.Key(pubkey[:]).GetHolder(), p) {
		return nil
	}
	slot := slotOf(m)
	present := s.chain.slot(failpoint.Now())
	if slot > present+slotsAhead {
		return refusedError(fsm.RefuseSlot(slot, present))
	}
	if s.shares.MaySign(member, pubkey) {
		return nil
	}
	// Ask the leader before refusing. This node's state may be behind, or the key may have been in the pod's share so
	// briefly that this node missed it.
	return s.retry(ctx, func(ctx context.Context) error { return s.leader.checkHolder(ctx, p, pubkey) })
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

func checkFeeRecipient(view *fsm.View, pubkey validator.PublicKey, m *message.Message) error {
	if m.FeeRecipient == nil {
		return nil
	}
	pool := view.PoolByID(fsm.PoolID(view.Key(pubkey[:])))
	want := pool.GetSettings().GetFeeRecipient()
	if len(want) == 0 || bytes.Equal(want, m.FeeRecipient[:]) {
		return nil
	}
	return refusedError(&fsm.Refusal{Code: WrongRecipient, Detail: fmt.Sprintf("key %s is of pool %s, whose fee recipient is %s, not %s",
		pubkey, pool.GetName(), validator.FormatAddress([20]byte(want)), validator.FormatAddress(*m.FeeRecipient))})
}

// shareAnswer is the leader's response to a pod's status report.
type shareAnswer struct {
	Share   shares.Share `json:"share"`
	Refused *refused     `json:"refused,omitempty"`
}

// Share sends a pod's status report to the leader, and returns the keys that the pod should use (its share). The errors are
// the same as for [Signer.Sign].
func (s *Signer) Share(ctx context.Context, r *shares.Report) (shares.Share, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	var got shareAnswer
	err := s.retry(ctx, func(ctx context.Context) (err error) {
		ctx, cancel := s.leader.attempt(ctx)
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
	if err := s.leader.node.MissedRestore(); err != nil {
		return got, err
	}
	got.Share, err = s.shares.Report(ctx, r)
	if refusal := finalRefusal(err); refusal != nil {
		return shareAnswer{Refused: &refused{refusal.Code, refusal.Detail}}, nil //nolint:nilerr // a refusal is an answer
	}
	return got, err
}

// finalRefusal returns the refusal that err wraps, if any. It returns nil for fsm.StaleSession, because the next leader may
// accept the request.
func finalRefusal(err error) (refusal *fsm.Refusal) {
	if errors.As(err, &refusal) && refusal.Code != fsm.StaleSession {
		return refusal
	}
	return nil
}
