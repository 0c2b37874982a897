package shares

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// maxBlocks is how many signed blocks a node remembers. That is four epochs on a chain whose
// validators are all ours.
const maxBlocks = 128

// Answers tells the leader for which keys a node has answered one pod's signing requests. It covers
// one kind of message in one epoch. The JSON form must stay compatible, because the members may run
// different versions.
type Answers struct {
	Pod   *fsmpb.Pod            `json:"pod"`
	Kind  Kind                  `json:"kind"`
	Epoch uint64                `json:"epoch"`
	Keys  []validator.PublicKey `json:"keys"`
	// Signed is false if the requests were refused because another pod was faster. Slot is set for
	// blocks.
	Signed bool   `json:"signed,omitempty"`
	Slot   uint64 `json:"slot,omitempty"`
}

// SignedBlock records which pod asked a node to sign the block of a slot. The JSON form must stay
// compatible, because it is sent between members that may run different versions.
type SignedBlock struct {
	Slot      uint64 `json:"slot"`
	Namespace string `json:"namespace"`
	Pod       string `json:"pod"`
	UID       string `json:"uid"`
}

// journal records the signing requests that pods of shared pools sent to this node in the last two
// epochs. It is needed because not every request leaves a trace in the replicated state. A retry
// adds no Raft log entry, and neither does a request that loses to another pod's request for the
// same duty.
type journal struct {
	mu     sync.Mutex
	duties map[dutyGroup]map[dutyID]entry
	unsent map[answerGroup][]validator.PublicKey
	blocks []SignedBlock
}

type dutyGroup struct {
	pod   podID
	kind  Kind
	epoch uint64
}

// answerGroup is what the keys of one [Answers] have in common.
type answerGroup struct {
	dutyGroup

	slot   uint64
	signed bool
}

// dutyID identifies one duty of a key within an epoch. The slot is 0 for an attestation, because a
// key attests once per epoch.
type dutyID struct {
	key  validator.PublicKey
	slot uint64
}

type entry struct {
	// root is the first 8 bytes of the signing root in the pod's first request for this duty.
	root     uint64
	answered bool
}

// journalKeys returns the map keys under which the journal records a request. It returns false if
// the request is too old, or of a kind that is not tracked.
func (s *Shares) journalKeys(r *Request) (dutyGroup, dutyID, bool) {
	present := s.slotAt(s.cfg.Now())
	slot := r.Slot
	if r.Kind == SyncMessage {
		slot = present
	}
	p := dutyGroup{podIDOf(r.Pod), r.Kind, s.epochOf(slot)}
	if r.Kind == Attestation {
		slot = 0
	}
	return p, dutyID{r.Key, slot}, r.Kind != OtherMessage && p.epoch+1 >= s.epochOf(present)
}

// Asked records a signing request from a pod of a shared pool, after [Shares.Check] has allowed it.
// It returns true if this pod has already sent this node a different message for the same duty.
// That lets the caller tell a pod that contradicts itself from two pods that compete for one duty.
func (s *Shares) Asked(r *Request) (contradicts bool) {
	p, d, tracked := s.journalKeys(r)
	if !tracked {
		return false
	}
	root := binary.BigEndian.Uint64(r.Root[:])
	first, known := s.journal.add(p, d, root)
	return known && first.root != root
}

// isFirstOfSlot reports whether this is the pod's first request to this node for a block of the
// request's slot.
func (s *Shares) isFirstOfSlot(r *Request) bool {
	_, known := s.journal.add(dutyGroup{podIDOf(r.Pod), firstBlock, s.epochOf(r.Slot)}, dutyID{slot: r.Slot}, 0)
	return !known
}

// add records the first request for a duty. If the duty already has a request, add returns that
// earlier entry and true.
func (j *journal) add(p dutyGroup, d dutyID, root uint64) (entry, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if first, known := j.duties[p][d]; known {
		return first, true
	}
	if j.duties[p] == nil {
		j.duties[p] = map[dutyID]entry{}
	}
	j.duties[p][d] = entry{root: root}
	return entry{}, false
}

// Answered records the outcome of a signing request. The request was either signed, or refused
// because another pod was first with the same duty. [Shares.Asked] must have been called before.
func (s *Shares) Answered(r *Request, signed bool) {
	p, d, _ := s.journalKeys(r)
	j := &s.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	e, known := j.duties[p][d]
	if !known || e.answered {
		return
	}
	e.answered = true
	j.duties[p][d] = e
	group := answerGroup{dutyGroup: p, signed: signed}
	if r.Kind == Block {
		group.slot = r.Slot
	}
	j.unsent[group] = append(j.unsent[group], r.Key)
	if r.Kind == Block && signed {
		j.blocks = append(j.blocks[max(0, len(j.blocks)+1-maxBlocks):],
			SignedBlock{r.Slot, p.pod.namespace, p.pod.name, p.pod.uid})
	}
}

// RefusedAsOutdated records that a request was refused for its fork version. Missing requests can
// have many causes, but such a refusal shows a fault of the pod itself.
func (s *Shares) RefusedAsOutdated(r *Request) {
	p, _, tracked := s.journalKeys(r)
	if !tracked || r.Kind != Attestation || s.cfg.View().PoolPod(r.Pod) == nil {
		return
	}
	p.kind = outdatedAttestation
	j := &s.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	j.unsent[answerGroup{dutyGroup: p}] = nil
}

// TakeAnswers returns what this node has answered since the last call, for [Shares.RecordAnswers]
// on the leader. It also forgets old epochs.
func (s *Shares) TakeAnswers() (list []Answers) {
	epoch := s.epochAt(s.cfg.Now())
	j := &s.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	maps.DeleteFunc(j.duties, func(p dutyGroup, _ map[dutyID]entry) bool { return p.epoch+1 < epoch })
	for p, keys := range j.unsent {
		list = append(list, Answers{
			Pod:    p.pod.proto(),
			Kind:   p.kind,
			Epoch:  p.epoch,
			Keys:   keys,
			Signed: p.signed,
			Slot:   p.slot,
		})
	}
	clear(j.unsent)
	return list
}

// SignedBlocks returns the latest blocks that this node has signed for pods of shared pools.
func (s *Shares) SignedBlocks() []SignedBlock {
	s.journal.mu.Lock()
	defer s.journal.mu.Unlock()
	return slices.Clone(s.journal.blocks)
}
