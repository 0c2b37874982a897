package access

import (
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/relay"
)

// Addresses says whether the OIDC provider supplies people's email addresses, which are needed to
// suspend a person by address. Each field is the last time at which any member served that kind of
// session. Members of different versions exchange this type, so its JSON must stay compatible.
type Addresses struct {
	// Given is for sessions that have an address.
	Given time.Time `json:"given,omitzero"`
	// AsSubject is for sessions whose address equals their OIDC subject. They do not count as
	// Given.
	AsSubject time.Time `json:"asSubject,omitzero"`
	// Lacking is for sessions that have no address.
	Lacking time.Time `json:"lacking,omitzero"`
	// Unknown is for sessions with [User.AddressUnknown]. They count as Lacking too.
	Unknown time.Time `json:"unknown,omitzero"`
}

// AddressMemory is how long a session or an audit record counts as evidence about email addresses.
// It is limited because addresses are reassigned to other people, and providers change.
const AddressMemory = 31 * 24 * time.Hour

// AreGiven reports whether a member has recently served a person with an address.
func (a Addresses) AreGiven() bool {
	return a.MayDiffer() || failpoint.Now().Sub(a.AsSubject) < AddressMemory
}

// MayDiffer reports whether a member has recently seen a sign that a person's address can differ
// from the person's subject.
func (a Addresses) MayDiffer() bool { return failpoint.Now().Sub(a.Given) < AddressMemory }

// IsOnlySubject reports whether every subject that has used an address equals that address. If so,
// a suspension of the address matches the person even without the provider's UserInfo endpoint; see
// [User.Address].
func IsOnlySubject(address string, subjects []string) bool {
	address = strings.ToLower(address)
	isOther := func(subject string) bool {
		// Unicode case folding would match more than a suspension does.
		subject = strings.ToLower(subject)
		return subject != address
	}
	return len(subjects) > 0 && !slices.ContainsFunc(subjects, isOther)
}

// addressTable is keyed by the position of a time in [Addresses.times].
type addressTable struct{ last relay.Table[int, struct{}] }

func (a *Addresses) times() []*time.Time {
	return []*time.Time{&a.Given, &a.AsSubject, &a.Lacking, &a.Unknown}
}

func (t *addressTable) record(u User, now time.Time) {
	switch {
	case !u.LacksAddress() && IsOnlySubject(u.Address(), []string{u.Subject}):
		t.add(Addresses{AsSubject: now})
	case !u.LacksAddress():
		t.add(Addresses{Given: now})
	case u.AddressUnknown:
		t.add(Addresses{Lacking: now, Unknown: now})
	default:
		t.add(Addresses{Lacking: now})
	}
}

func (t *addressTable) add(a Addresses) {
	now := failpoint.Now()
	for i, at := range a.times() {
		t.last.Add(i, relay.Time(*at, AddressMemory), now)
	}
}

// Addresses returns what this node has seen, and what the other members have reported.
func (g *Gate) Addresses() (a Addresses) {
	now := failpoint.Now()
	for i, at := range a.times() {
		*at = g.addresses.last.Get(i, now).At
	}
	return a
}

// NoteUserInfoAddresses records that the provider's UserInfo endpoint supplies addresses. This
// counts as [Addresses.Given] even if every address so far has equaled its subject, because a
// failure of the endpoint could hide an address that differs.
func (g *Gate) NoteUserInfoAddresses() { g.addresses.add(Addresses{Given: failpoint.Now()}) }

// LastWithoutAddress returns when a member last served a person whom no suspension by address can
// match, or the zero time.
func (g *Gate) LastWithoutAddress() time.Time { return g.Addresses().Lacking }
