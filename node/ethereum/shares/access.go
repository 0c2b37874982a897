package shares

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// A pod's share is the set of keys that its shared pool assigns to it. This file checks that a pod
// asks for signatures only within its share.

// These refusal codes do not come from the state machine, because they play no part in slashing
// protection.
const (
	NotInShare = fsm.Code(signerreason.NotInShare)
	PodFailed  = fsm.Code(signerreason.PodFailed)
)

// slotsAhead is how many slots in advance a pod of a shared pool may have a block or an attestation
// signed. After a signature for a future slot, slashing protection refuses earlier slots. Without
// this limit, one pod could thus keep all other pods from using the key until a distant slot.
const slotsAhead = 2

// ErrAskLeader means that this node lacks the information to check a signing request, so the caller
// must ask the leader. A newly elected leader returns it too, until the pod has reported its keys
// to that leader.
var ErrAskLeader = errors.New("the pod has not yet reported its keys to the leader")

// Kind classifies a message to be signed. It distinguishes only the messages that this package
// treats specially.
type Kind uint8

// These are the kinds of messages.
const (
	OtherMessage Kind = iota
	Attestation
	Block
	SyncMessage
	// outdatedAttestation is an attestation that was refused for its fork version. It occurs only
	// in [Answers], without keys. Leaders of earlier versions ignore it.
	outdatedAttestation
	// firstBlock occurs only in the journal, where it marks the slots for which a pod has asked for
	// a block with any key.
	firstBlock
)

// Request is a pod's request for a signature. Members of different versions exchange it as JSON.
type Request struct {
	Pod  *fsmpb.Pod
	Key  validator.PublicKey
	Kind Kind
	// Slot is set for a block or an attestation.
	Slot uint64
	Root [32]byte
}

// Check decides whether a pod may ask for this signature. It returns nil, an [*fsm.Refusal], or
// [ErrAskLeader]. Every request of a pod must pass Check before anything is written to the Raft
// log. All checks use the same view, so a pod cannot evade one by joining or leaving a pool
// meanwhile. A stale view can cause a wrong refusal.
func (s *Shares) Check(view *fsm.View, r *Request) error {
	use := fsm.Use{Purpose: fsm.ForMessage, Pod: r.Pod}
	if r.Kind == Attestation || r.Kind == Block {
		use.Purpose = fsm.ForDuty
	}
	if refusal := view.RefuseUse(r.Key[:], use); refusal != nil {
		return refusal
	}
	if proto.Equal(view.Key(r.Key[:]).GetHolder(), r.Pod) {
		return nil
	}
	if present := s.slotAt(s.cfg.Now()); r.Slot > present+slotsAhead {
		return fsm.RefuseSlot(r.Slot, present)
	}
	m := view.PoolPod(r.Pod)
	inShare := s.isOrWasInShare(m, r.Key)
	// If the pod is marked as failed and another pod can propose, refuse to sign its block. Only
	// one block can be signed per slot, so the proposal would be missed if the failed pod got the
	// signature and then did not publish the block.
	doubtful := r.Kind == Block && hasFailed(m)
	if inShare && !doubtful {
		return nil
	}
	t := s.tracker.Load()
	if t == nil {
		return ErrAskLeader
	}
	if !inShare {
		if err := t.checkAssigned(m, r.Key); err != nil {
			return err
		}
	}
	if doubtful && t.coveredByOther(view, m, r.Key) {
		return &fsm.Refusal{Code: PodFailed, Detail: fmt.Sprintf(
			"another pod proposes the blocks of key %s, because this pod has not attested for an epoch: "+
				"check this pod's beacon node",
			r.Key)}
	}
	return nil
}

// checkAssigned returns nil if the leader has assigned the key to the pod, or took it away less
// than graceEpochs ago.
func (t *podTracker) checkAssigned(m *fsmpb.PoolPod, key validator.PublicKey) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Now()
	p := t.pod(m, now)
	if k := p.keys[key]; k != nil && (k.assigned || t.epochAt(now) < k.allowedUntil) {
		return nil
	}
	if p.inherited && now.Sub(t.began) < minSilence {
		return ErrAskLeader
	}
	return &fsm.Refusal{
		Code:   NotInShare,
		Detail: fmt.Sprintf("key %s is assigned to other pods: remove it from this validator client", key),
	}
}

func (t *podTracker) coveredByOther(view *fsm.View, m *fsmpb.PoolPod, key validator.PublicKey) bool {
	table := t.currentTables()[m.GetPool()]
	t.mu.Lock()
	defer t.mu.Unlock()
	epoch := t.epochAt(t.cfg.Now())
	if table == nil || t.pod(m, t.cfg.Now()).work == fsmpb.PoolPod_WORK_WORKING {
		// The pod has recovered since its last report.
		return false
	}
	for _, position := range table.responsiblePods(key) {
		other, state := t.stateOf(view, table.ready[position])
		if state.May().Replace && other.keys[key].servesIn(epoch) {
			return true
		}
	}
	return false
}
