package access

import (
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/relay"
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
	// tokens has the last use of each token, and byValidator its last use by a validator. Both are
	// kept for as long as the token exists.
	tokens, byValidator relay.Table[string, struct{}]
	certificates        relay.Table[string, CertificateUse]
	callers             callerCertificates
}

func (u *useTable) of(id string) TokenUse {
	now := time.Now()
	return TokenUse{ID: id, Last: u.tokens.Get(id, now).At, ByValidator: u.byValidator.Get(id, now).At}
}

func (u *useTable) add(use TokenUse) {
	u.tokens.Add(use.ID, relay.Time(use.Last, relay.Forever), use.Last)
	u.byValidator.Add(use.ID, relay.Time(use.ByValidator, relay.Forever), use.Last)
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
	use := CertificateUse{Name: caller.Name, Serial: caller.Credential, Expires: c.NotAfter, Last: now}
	u.certificates.Add(use.Serial, relay.Of(use, now, maxValidatorRequestGap), now)
}

// LastUse returns when an access token was last sent to any member, as far as this node knows. It
// returns the zero time if this node knows of no use.
func (g *Gate) LastUse(id string) time.Time { return g.uses.of(id).Last }

// Uses returns the used tokens, and the certificates that may need an expiry warning. This node
// sends the list to the other members. As a side effect, Uses deletes the usage records of tokens
// that no longer exist.
func (g *Gate) Uses(view *fsm.View, now time.Time) Uses {
	exists := make(map[string]bool)
	uses := Uses{Addresses: g.Addresses(), Slowed: g.SlowedCallers(now)}
	var others []TokenUse
	for t := range g.accessTokens(view) {
		exists[t.caller.Credential] = true
		switch use := g.uses.of(t.caller.Credential); {
		case use.Last.IsZero():
		case t.needsUseRecords(now) && t.isInUse(use, laterOf(now, t.warningStart())):
			uses.Tokens = append(uses.Tokens, use)
		default:
			others = append(others, use)
		}
	}
	// A token that is in use now can be newer than the view.
	isObsolete := func(id string, use relay.Fact[struct{}]) bool { return !exists[id] && !use.At.After(now) }
	g.uses.tokens.Forget(isObsolete)
	g.uses.byValidator.Forget(isObsolete)
	uses.Certificates = g.uses.certificates.Values(now)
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

// LearnUses adds the uses of tokens, sessions and callers' certificates that another member has
// reported.
func (g *Gate) LearnUses(uses Uses) {
	g.addresses.add(uses.Addresses)
	for _, s := range uses.Slowed {
		g.addSlowed(s)
	}
	for _, c := range uses.Callers {
		g.uses.callers.add(c, failpoint.Now())
	}
	for _, use := range slices.Concat(uses.Tokens, uses.OtherTokens) {
		g.uses.add(use)
	}
}
