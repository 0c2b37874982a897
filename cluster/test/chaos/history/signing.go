package history

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// Signing checks that two pods never sign with the same key: a pod signs from the moment when it
// receives a key until it terminates. It is safe for concurrent use.
type Signing struct {
	mu      sync.Mutex
	signers map[string][]signer // by key
	ended   map[string][]Period // by key
	found   []string
}

type signer struct {
	pod, uid string
	since    time.Duration
}

// Period is a time in which only one pod may sign with a key.
type Period struct {
	Pod, UID     string
	Since, Until time.Duration
}

// NewSigning starts without signers.
func NewSigning() *Signing {
	return &Signing{signers: map[string][]signer{}, ended: map[string][]Period{}}
}

// Begin records that a pod signs with these keys from now on.
func (s *Signing) Begin(pod, uid string, keys []string, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		mine := false
		for _, other := range s.signers[key] {
			if other.uid == uid {
				mine = true
				continue
			}
			s.found = append(s.found,
				fmt.Sprintf("two pods sign with %s: UID %s of %s since %s, and UID %s of %s since %s",
					brief(key), brief(other.uid), other.pod, other.since.Round(time.Millisecond),
					brief(uid), pod, now.Round(time.Millisecond)))
		}
		if !mine {
			s.signers[key] = append(s.signers[key], signer{pod, uid, now})
		}
	}
}

// End records that the pod with this UID has terminated, or is about to release keys that stay in
// the cluster.
func (s *Signing) End(uid string, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, signers := range s.signers {
		s.signers[key] = slices.DeleteFunc(signers, func(g signer) bool {
			if g.uid == uid {
				s.ended[key] = append(s.ended[key], g.until(now))
			}
			return g.uid == uid
		})
	}
}

func (g signer) until(now time.Duration) Period { return Period{g.pod, g.uid, g.since, now} }

// Periods returns the periods, up to now, in which pods could sign with the key.
func (s *Signing) Periods(key string, now time.Duration) []Period {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.Clone(s.ended[key])
	for _, g := range s.signers[key] {
		list = append(list, g.until(now))
	}
	return list
}

// Found returns all violations so far.
func (s *Signing) Found() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.found)
}
