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
	// overdueVotes is how many votes on payloads a pod's validators must have had on average before
	// their absence counts. The voters are drawn at random and by balance. Even with half of the
	// average balance, bad luck has a chance of e^-16.
	overdueVotes = 32
	// maxOutdated limits the pods that are reported, and maxWatchedPods those that are counted.
	maxOutdated    = 20
	maxWatchedPods = 10_000
)

// OutdatedPod is a pod that attests, but asks for none of the messages that Gloas has added.
// Members of different versions exchange it.
type OutdatedPod struct {
	Namespace string `json:"namespace"`
	Pod       string `json:"pod"`
	UID       string `json:"uid"`
	// Attestations counts those since the pod's last such message. Last is the time of the latest.
	Attestations uint64    `json:"attestations"`
	Last         time.Time `json:"last"`
}

// forkWatch finds the outdated pods among those that ask this node.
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

// recordRequest records a request. An attestation counts only if it was signed, and a message of
// Gloas also if it was not.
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

// OutdatedPods returns the pods whose validator client seems not to know Gloas. The argument is how
// often an average validator attests for each of its votes on a payload, or 0 before the fork.
// Counting begins with the first call after the fork.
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
