package access

import (
	"crypto/x509"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
)

// maxSharedUses limits the tokens, and the certificates, that a member reports to the others. It keeps the report small.
const maxSharedUses = 300

// Uses says which credentials were sent lately, as far as their expiry matters. Members of different versions exchange it,
// so its JSON must stay compatible.
type Uses struct {
	Tokens       []TokenUse       `json:"tokens,omitempty"`
	Certificates []CertificateUse `json:"certificates,omitempty"`
}

// TokenUse says when an access token was last sent to any member, whether it was accepted or had expired.
type TokenUse struct {
	ID   string    `json:"id"`
	Last time.Time `json:"last"`
	// ByValidator is the last request to the remote signer or for a lease. It is zero if there was none.
	ByValidator time.Time `json:"byValidator,omitzero"`
}

// CertificateUse describes a client certificate that a validator has sent in the last sixth of the certificate's life.
type CertificateUse struct {
	Name    string    `json:"name"`
	Serial  string    `json:"serial"`
	Expires time.Time `json:"expires"`
	Last    time.Time `json:"last"`
}

// useTable is a node's memory of the uses. Each member passes on the uses of tokens that it has learned from the others, so
// they are lost only if all members stop at once. They are not in the Raft log, because reads would then cause writes.
type useTable struct {
	mu           sync.Mutex
	tokens       map[string]TokenUse
	certificates map[string]CertificateUse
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
	u.tokens[use.ID] = TokenUse{ID: use.ID, Last: later(use.Last, known.Last), ByValidator: later(use.ByValidator, known.ByValidator)}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// useMatters reports whether requests with the token are recorded. A pod's valid token counts as in use without them.
func (t accessToken) useMatters(now time.Time) bool {
	return !t.expires.IsZero() && (t.caller.Role != RolePod || t.hasExpired(now))
}

func (u *useTable) noteToken(t accessToken, rule Rule, now time.Time) {
	if !t.useMatters(now) {
		return
	}
	use := TokenUse{ID: t.caller.Credential, Last: now}
	if rule.isForValidator(t.caller) {
		use.ByValidator = now
	}
	u.add(use)
}

func (u *useTable) noteCertificate(c *x509.Certificate, caller Caller, rule Rule, now time.Time) {
	if !rule.isForValidator(caller) || c.NotAfter.Sub(now) > c.NotAfter.Sub(c.NotBefore)/noticeShare {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.certificates[caller.Credential] = CertificateUse{Name: caller.Name, Serial: caller.Credential, Expires: c.NotAfter, Last: now}
}

// Uses returns what this node reports to the members. It forgets the uses that can no longer lead to a notice.
func (g *Gate) Uses(view *fsm.View, now time.Time) Uses {
	obsolete := g.uses.all()
	var uses Uses
	for t := range g.accessTokens(view) {
		if use, used := obsolete[t.caller.Credential]; used && t.useMatters(now) && t.isNeeded(use, later(now, t.notice())) {
			uses.Tokens = append(uses.Tokens, use)
			delete(obsolete, use.ID)
		}
	}
	uses.Certificates = g.uses.forget(obsolete, now)
	slices.SortFunc(uses.Tokens, func(a, b TokenUse) int { return b.Last.Compare(a.Last) })
	slices.SortFunc(uses.Certificates, func(a, b CertificateUse) int { return a.Expires.Compare(b.Expires) })
	uses.Tokens = uses.Tokens[:min(len(uses.Tokens), maxSharedUses)]
	uses.Certificates = uses.Certificates[:min(len(uses.Certificates), maxSharedUses)]
	return uses
}

// forget deletes the given uses of tokens, unless there was a newer one since, and the certificates that validators have
// stopped sending. It returns the remaining certificates.
func (u *useTable) forget(obsolete map[string]TokenUse, now time.Time) []CertificateUse {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.tokens, func(id string, use TokenUse) bool { return use.Last.Equal(obsolete[id].Last) })
	maps.DeleteFunc(u.certificates, func(_ string, use CertificateUse) bool { return now.Sub(use.Last) >= dutyGap })
	return slices.Collect(maps.Values(u.certificates))
}

// LearnUses adds the uses of tokens that another member has reported.
func (g *Gate) LearnUses(uses []TokenUse) {
	for _, use := range uses {
		g.uses.add(use)
	}
}
