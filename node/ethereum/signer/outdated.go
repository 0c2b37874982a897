package signer

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

const (
	// overdueVotes is how many payload votes (a duty that the Gloas fork adds) a pod's validators
	// must be expected to have had, before a pod without any counts as outdated. The voters are
	// drawn at random, weighted by balance. Even validators with half of the average balance get no
	// vote by bad luck only with a probability of e^-16.
	overdueVotes = 32
	// maxOutdated limits the pods that are reported, and maxWatchedPods limits the pods that are
	// tracked.
	maxOutdated    = 20
	maxWatchedPods = 10_000
)

// OutdatedPod is a pod that attests, but asks for none of the messages that Gloas has added.
// Members of different versions exchange it.
type OutdatedPod struct {
	Namespace string `json:"namespace"`
	Pod       string `json:"pod"`
	UID       string `json:"uid"`
	// Attestations counts the pod's attestations since its last Gloas message. Last is the time of
	// the latest attestation.
	Attestations uint64    `json:"attestations"`
	Last         time.Time `json:"last"`
}

// forkWatch finds the outdated pods among the pods that send requests to this node.
type forkWatch struct {
	mu sync.Mutex
	// pods is keyed by namespace, name and UID. It is nil before the fork.
	pods map[[3]string]*OutdatedPod
}

func isOfGloas(t message.Type) bool {
	return slices.Contains([]message.Type{
		message.TypePayloadAttestationMessage, message.TypePayloadAttestation, message.TypeProposerPreferences,
		message.TypeExecutionPayloadEnvelope, message.TypeBuilderRequestAuth,
	}, t)
}

// recordRequest records a request. An attestation counts only if it was signed, but a Gloas message
// counts even if it was refused.
func (w *forkWatch) recordRequest(now time.Time, p *fsmpb.Pod, t message.Type, signed bool) {
	attested := signed && t == message.TypeAttestation
	if !attested && !isOfGloas(t) {
		return
	}
	id := [...]string{p.GetNamespace(), p.GetName(), p.GetUid()}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch pod := w.pods[id]; {
	case !attested:
		delete(w.pods, id)
	case pod != nil:
		pod.Attestations++
		pod.Last = now
	case w.pods != nil && len(w.pods) < maxWatchedPods:
		w.pods[id] = &OutdatedPod{p.GetNamespace(), p.GetName(), p.GetUid(), 1, now}
	}
}

// OutdatedPods returns the pods whose validator client seems not to know Gloas. The argument is an
// average validator's number of attestations per payload vote, or 0 before the fork. Counting
// begins with the first call after the fork.
func (s *Signer) OutdatedPods(attestationsPerVote uint64) (outdated []OutdatedPod) {
	if attestationsPerVote == 0 {
		return nil
	}
	w := &s.forkWatch
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pods == nil {
		w.pods = make(map[[3]string]*OutdatedPod)
	}
	maps.DeleteFunc(w.pods, func(_ [3]string, p *OutdatedPod) bool { return time.Since(p.Last) > refusalMemory })
	for _, p := range w.pods {
		if p.Attestations >= overdueVotes*attestationsPerVote {
			outdated = append(outdated, *p)
		}
	}
	slices.SortFunc(outdated, func(a, b OutdatedPod) int { return cmp.Compare(a.UID, b.UID) })
	return outdated[:min(len(outdated), maxOutdated)]
}
