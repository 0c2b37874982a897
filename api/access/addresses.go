package access

import (
	"sync"
	"time"
)

// Addresses says whether the provider gives people's addresses: it has the last time at which any member served each kind of
// session. Members of different versions exchange it, so its JSON must stay compatible.
type Addresses struct {
	Given   time.Time `json:"given,omitzero"`
	Lacking time.Time `json:"lacking,omitzero"`
	// Unknown is for sessions with [User.AddressUnknown]. They count as Lacking too.
	Unknown time.Time `json:"unknown,omitzero"`
}

type addressTable struct {
	mu   sync.Mutex
	last Addresses
}

func (t *addressTable) note(u User, now time.Time) {
	switch {
	case !u.LacksAddress():
		t.add(Addresses{Given: now})
	case u.AddressUnknown:
		t.add(Addresses{Lacking: now, Unknown: now})
	default:
		t.add(Addresses{Lacking: now})
	}
}

func (t *addressTable) add(a Addresses) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last.Given = later(t.last.Given, a.Given)
	t.last.Lacking = later(t.last.Lacking, a.Lacking)
	t.last.Unknown = later(t.last.Unknown, a.Unknown)
}

// Addresses returns what this node has seen, and what the other members have reported.
func (g *Gate) Addresses() Addresses {
	g.addresses.mu.Lock()
	defer g.addresses.mu.Unlock()
	return g.addresses.last
}

// LastWithoutAddress returns when a member last served a person whom no suspension by address can match, or the zero time.
func (g *Gate) LastWithoutAddress() time.Time { return g.Addresses().Lacking }
