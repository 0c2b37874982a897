package access

import (
	"context"
	"crypto/sha256"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/failpoint"
)

// Freshness says whether this node's state is recent enough to check callers. Package node
// implements it.
type Freshness interface {
	// Current reports whether the state is at most a few seconds behind the leader's.
	Current() bool
	// WasCurrent reports whether the state has been current since the node started.
	WasCurrent() bool
	// LeadersToken returns an access token as the leader knows it, or nil if the leader knows none.
	LeadersToken(ctx context.Context, hash [sha256.Size]byte) (*fsmpb.Token, error)
}

// unreplicatedFreshness is the [Freshness] of a state that has no other copy.
type unreplicatedFreshness struct{ gate *Gate }

func (unreplicatedFreshness) Current() bool { return true }

func (unreplicatedFreshness) WasCurrent() bool { return true }

func (u unreplicatedFreshness) LeadersToken(_ context.Context, hash tokenHash) (*fsmpb.Token, error) {
	return u.gate.state().TokenBySHA256(hash), nil
}

// findToken looks an access token up in the token file, then in the replicated state. It compares
// hashes, so its timing reveals nothing about tokens.
func (g *Gate) findToken(
	ctx context.Context, hash tokenHash, remote string, rule Rule,
) (_ accessToken, known bool, err error) {
	if t, inFile := g.cfg.Tokens.all()[hash]; inFile {
		return t, true, nil
	}
	var stored *fsmpb.Token
	if rule.signing {
		// The signer needs the whole state to be current, not only the token, so it brings the
		// state up to date itself. See [Holders.StateIsCurrent].
		stored = g.state().TokenBySHA256(hash)
	} else {
		stored, err = g.currentToken(ctx, hash, remote)
	}
	if stored == nil {
		return accessToken{}, false, err
	}
	return storedToken(stored), true, nil
}

// currentToken returns a token of the replicated state, or nil. This node relies on its own state
// only if that state is current and says that the token is valid. In every other case it asks the
// leader, because the token may have been created or extended a moment ago.
func (g *Gate) currentToken(ctx context.Context, hash tokenHash, remote string) (*fsmpb.Token, error) {
	freshness := g.cfg.Freshness
	current := freshness.Current()
	own := g.state().TokenBySHA256(hash)
	if own == nil {
		if wait := g.logins.localRejections.retryAfter(remote); wait > 0 {
			return nil, g.tooManyLogins(remote, wait)
		}
	} else if current && storedToken(own).isValid(failpoint.Now()) {
		return own, nil
	}
	if leadersToken, err := freshness.LeadersToken(ctx, hash); err == nil {
		return leadersToken, nil
	}
	// No leader answers, so fall back on this node's state: operators need the status most during
	// an outage. That is safe, because a node without a leader changes nothing and discloses no
	// secret.
	if freshness.WasCurrent() {
		if latest := g.state().TokenBySHA256(hash); latest != nil {
			return latest, nil
		}
	}
	return nil, g.Deny(remote, "token-unconfirmed", problem.New(problem.NoLeader,
		"this node cannot check the token, because no leader answers: "+
			"repeat the request, check /readyz, or use a client certificate or a token from --token-hashes"))
}

// hasToken reports whether this node knows an access token, without asking the leader.
func (g *Gate) hasToken(hash tokenHash) bool {
	_, inFile := g.cfg.Tokens.all()[hash]
	return inFile || g.state().TokenBySHA256(hash) != nil
}

// StateIsCurrent reports whether [Holders.Authenticate] can rely on this node's state. If not,
// update the state first.
func (h *Holders) StateIsCurrent() bool { return h.gate.cfg.Freshness.Current() }

// StateFellBehind reports whether this node's state was current, and no longer is.
func (h *Holders) StateFellBehind() bool {
	return h.gate.cfg.Freshness.WasCurrent() && !h.StateIsCurrent()
}
