package access

import (
	"crypto/x509"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
)

// maxSharedUses keeps a member's report to the other members small: each of its lists of tokens and
// certificates has at most this many entries.
const maxSharedUses = 300

// maxSharedCallers is the same limit for the certificates of callers, whose records are longer.
const maxSharedCallers = 100

// usePageTime is how long a member reports one page of [Uses].OtherTokens. The other members fetch
// at least one report in that time.
const usePageTime = 5 * time.Second

// Uses lists the recently used credentials. Members of different versions exchange this list, so
// its JSON must stay compatible.
type Uses struct {
	// Tokens has the tokens that may need an expiry warning.
	Tokens []TokenUse `json:"tokens,omitempty"`
	// OtherTokens has the remaining tokens. If they are many, it has one page of them after the
	// other.
	OtherTokens  []TokenUse          `json:"otherTokens,omitempty"`
	Certificates []CertificateUse    `json:"certificates,omitempty"`
	Callers      []CallerCertificate `json:"callers,omitempty"`
	Slowed       []SlowedCaller      `json:"slowed,omitempty"`
	// Addresses says whether people's recent sessions had email addresses.
	Addresses Addresses `json:"addresses,omitzero"`
}

// TokenUse says when an access token was last sent to any member, whether it was accepted or had
// expired.
type TokenUse struct {
	ID   string    `json:"id"`
	Last time.Time `json:"last"`
	// ByValidator is when the token was last sent to the remote signer or to renew a lease. It is
	// zero if that never happened.
	ByValidator time.Time `json:"byValidator,omitzero"`
}

// CertificateUse records that a validator still uses a client certificate that expires soon, so
// that operators can be warned. "Soon" means that the certificate is in the last sixth of its
// lifetime.
type CertificateUse struct {
	Name    string    `json:"name"`
	Serial  string    `json:"serial"`
	Expires time.Time `json:"expires"`
	Last    time.Time `json:"last"`
}

// useTable records in memory when each credential was last used. It is not in the Raft log, because
// every read would then cause a write. Instead the members pass the token records on to each other,
// so the records are lost only if all members stop at once.
type useTable struct {
	mu           sync.Mutex
	tokens       map[string]TokenUse
	certificates map[string]CertificateUse
	callers      callerCertificates
}

func newUseTable() *useTable {
	return &useTable{tokens: make(map[string]TokenUse), certificates: make(map[string]CertificateUse)}
}

func (u *useTable) all() map[string]TokenUse {
	u.mu.Lock()
	defer u.mu.Unlock()
	return maps.Clone(u.tokens)
}

func (u *useTable) add(use TokenUse) {
	u.mu.Lock()
	defer u.mu.Unlock()
	known := u.tokens[use.ID]
	u.tokens[use.ID] = TokenUse{
		ID:          use.ID,
		Last:        laterOf(use.Last, known.Last),
		ByValidator: laterOf(use.ByValidator, known.ByValidator),
	}
}

func laterOf(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// needsUseRecords reports whether requests with the token must be recorded for expiry warnings. A
// pod's unexpired token needs no records, because it always counts as in use.
func (t accessToken) needsUseRecords(now time.Time) bool {
	return !t.expires.IsZero() && (t.caller.Role != RolePod || t.hasExpired(now))
}

func (u *useTable) recordToken(t accessToken, rule Rule, now time.Time) {
	// Signing takes the lock only if a warning depends on it. See also [Holder.RecordUse].
	if rule.signing && !t.needsUseRecords(now) {
		return
	}
	use := TokenUse{ID: t.caller.Credential, Last: now}
	if rule.isForValidator(t.caller) {
		use.ByValidator = now
	}
	u.add(use)
}

func (u *useTable) recordCertificate(c *x509.Certificate, caller Caller, rule Rule, now time.Time) {
	if !rule.isForValidator(caller) {
		u.callers.recordUse(c, caller, now)
		return
	}
	if c.NotAfter.Sub(now) > c.NotAfter.Sub(c.NotBefore)/noticeDivisor {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.certificates[caller.Credential] = CertificateUse{
		Name: caller.Name, Serial: caller.Credential, Expires: c.NotAfter, Last: now,
	}
}

// LastUse returns when an access token was last sent to any member, as far as this node knows. It
// returns the zero time if this node knows of no use.
func (g *Gate) LastUse(id string) time.Time {
	g.uses.mu.Lock()
	defer g.uses.mu.Unlock()
	return g.uses.tokens[id].Last
}

// Uses returns the used tokens, and the certificates that may need an expiry warning. This node
// sends the list to the other members. As a side effect, Uses deletes the usage records of tokens
// that no longer exist.
func (g *Gate) Uses(view *fsm.View, now time.Time) Uses {
	obsolete := g.uses.all()
	uses := Uses{Addresses: g.Addresses(), Slowed: g.SlowedCallers(now)}
	var others []TokenUse
	for t := range g.accessTokens(view) {
		use, used := obsolete[t.caller.Credential]
		delete(obsolete, t.caller.Credential)
		switch {
		case !used:
		case t.needsUseRecords(now) && t.isInUse(use, laterOf(now, t.warningStart())):
			uses.Tokens = append(uses.Tokens, use)
		default:
			others = append(others, use)
		}
	}
	uses.Certificates = g.uses.prune(obsolete, now)
	slices.SortFunc(uses.Tokens, func(a, b TokenUse) int { return b.Last.Compare(a.Last) })
	shared := min(len(uses.Tokens), maxSharedUses)
	uses.OtherTokens = pageOfUses(append(others, uses.Tokens[shared:]...), now)
	uses.Tokens = uses.Tokens[:shared]
	slices.SortFunc(uses.Certificates, func(a, b CertificateUse) int { return a.Expires.Compare(b.Expires) })
	uses.Certificates = uses.Certificates[:min(len(uses.Certificates), maxSharedUses)]
	uses.Callers = g.uses.callers.inUse(now)
	uses.Callers = uses.Callers[:min(len(uses.Callers), maxSharedCallers)]
	return uses
}

// pageOfUses returns the part of the list whose turn it is.
func pageOfUses(list []TokenUse, now time.Time) []TokenUse {
	if len(list) <= maxSharedUses {
		return list
	}
	slices.SortFunc(list, func(a, b TokenUse) int { return strings.Compare(a.ID, b.ID) })
	pages := slices.Collect(slices.Chunk(list, maxSharedUses))
	turn := max(0, now.UnixMilli()/usePageTime.Milliseconds())
	return pages[turn%int64(len(pages))]
}

// prune deletes the usage records of the tokens in the map obsolete, unless a token was used again
// after the map was built. It also deletes the records of certificates that validators have stopped
// sending. It returns the remaining certificate records.
func (u *useTable) prune(obsolete map[string]TokenUse, now time.Time) []CertificateUse {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.tokens, func(id string, use TokenUse) bool { return use.Last.Equal(obsolete[id].Last) })
	maps.DeleteFunc(u.certificates, func(_ string, use CertificateUse) bool {
		return now.Sub(use.Last) >= maxValidatorRequestGap
	})
	return slices.Collect(maps.Values(u.certificates))
}

// LearnUses adds the uses of tokens, sessions and callers' certificates that another member has
// reported.
func (g *Gate) LearnUses(uses Uses) {
	g.addresses.add(uses.Addresses)
	for _, s := range uses.Slowed {
		g.slowed.add(s)
	}
	for _, c := range uses.Callers {
		g.uses.callers.add(c)
	}
	for _, use := range slices.Concat(uses.Tokens, uses.OtherTokens) {
		g.uses.add(use)
	}
}
