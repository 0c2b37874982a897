// Package slashing checks the signatures that simulated validators received from the remote signer.
// It knows only what the validators can know: public keys, messages, signatures, and when they had
// which keys.
package slashing

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/history"
)

// ViaProxy is the Node of a signature that came through a signer proxy, which does not name the
// node.
const ViaProxy = -1

// Signature is what a pod received for a request.
type Signature struct {
	Pubkey string
	// Message is the body of the request.
	Message []byte
	// Value is the signature in hexadecimal.
	Value    string
	Pod, UID string
	Node     int // the node that answered, from 0
	// Begin is before the request, End after the response.
	Begin, End time.Duration

	duty       duty
	firstAsked time.Duration // when any pod first requested this signature
	repeat     bool          // the same signature was received before
}

func (s *Signature) String() string {
	by := fmt.Sprintf("n%d", s.Node+1)
	if s.Node == ViaProxy {
		by = "its proxy"
	}
	return fmt.Sprintf("%s for %s, UID %s, by %s at %s-%s",
		s.duty, s.Pod, brief(s.UID), by, s.Begin.Round(time.Millisecond), s.End.Round(time.Millisecond))
}

// Signatures collects all received signatures. It is safe for concurrent use.
type Signatures struct {
	mu    sync.Mutex
	asked map[signingRequest]time.Duration
	byKey map[string][]*Signature
	// unparsed describes the signatures of messages that are neither blocks nor attestations.
	unparsed []string
}

type signingRequest struct{ pubkey, message string }

// New starts without signatures.
func New() *Signatures {
	return &Signatures{asked: map[signingRequest]time.Duration{}, byKey: map[string][]*Signature{}}
}

// Ask records a request before it is sent.
func (s *Signatures) Ask(pubkey string, message []byte, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := signingRequest{pubkey, string(message)}
	if _, repeated := s.asked[q]; !repeated {
		s.asked[q] = now
	}
}

// Add records a signature whose request was recorded. It reports whether it is the first one for
// this message.
func (s *Signatures) Add(g Signature) (isNew bool) {
	var err error
	g.duty, err = parseDuty(g.Message)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.unparsed = append(s.unparsed, fmt.Sprintf("%s signed %s: %v", brief(g.Pubkey), g.Message, err))
		return false
	}
	g.firstAsked = s.asked[signingRequest{g.Pubkey, string(g.Message)}]
	g.repeat = slices.ContainsFunc(s.byKey[g.Pubkey], func(old *Signature) bool { return old.duty == g.duty })
	s.byKey[g.Pubkey] = append(s.byKey[g.Pubkey], &g)
	return !g.repeat
}

// LastSlot returns the highest slot for which a key has signed, 0 if there is none.
func (s *Signatures) LastSlot(pubkey string) (slot int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.byKey[pubkey] {
		slot = max(slot, int64(g.duty.slot)) //nolint:gosec // near the current slot at most
	}
	return slot
}

// Slashable returns all pairs of signatures for which a validator would be slashed.
func (s *Signatures) Slashable() (found []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, list := range s.byKey {
		for i, a := range list {
			for _, b := range list[:i] {
				if why := a.duty.conflict(b.duty); why != "" && !a.repeat && !b.repeat {
					found = append(found, fmt.Sprintf("%s is slashable: %s: %s; and %s", brief(key), why, b, a))
				}
			}
		}
	}
	slices.Sort(found)
	return found
}

// Invalid returns signatures that are not valid for the key and a block or attestation.
func (s *Signatures) Invalid() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := slices.Clone(s.unparsed)
	for key, list := range s.byKey {
		verified := map[string]bool{} // repeats have the same signature
		for _, g := range list {
			if verified[g.Value+string(g.Message)] {
				continue
			}
			if err := verify(g); err != nil {
				found = append(found, fmt.Sprintf("invalid signature of %s: %v: %s", brief(key), err, g))
			}
			verified[g.Value+string(g.Message)] = true
		}
	}
	slices.Sort(found)
	return found
}

// Foreign returns signatures that a pod received while another pod held the key. A repeat of an
// earlier request is allowed, because the cluster may have decided on it before the key moved.
func (s *Signatures) Foreign(periods func(pubkey string) []history.Period) (found []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, list := range s.byKey {
		holders := periods(key)
		for _, g := range list {
			for _, p := range holders {
				if p.UID != g.UID && p.Since < g.firstAsked && g.End < p.Until {
					found = append(found, fmt.Sprintf("%s signed for a pod without it: %s had it at %s-%s, UID %s; %s",
						brief(key), p.Pod, p.Since.Round(time.Millisecond),
						p.Until.Round(time.Millisecond), brief(p.UID), g))
				}
			}
		}
	}
	slices.Sort(found)
	return found
}

// Forbidden returns the signatures for which the function why returns a reason. That function also
// receives the time at which any pod first asked for the message.
func (s *Signatures) Forbidden(why func(g *Signature, first time.Duration) string) (found []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, list := range s.byKey {
		for _, g := range list {
			if reason := why(g, g.firstAsked); reason != "" {
				found = append(found, fmt.Sprintf("%s signed for %s: %s", brief(key), reason, g))
			}
		}
	}
	slices.Sort(found)
	return found
}

func brief(text string) string { return text[:min(len(text), 10)] }
