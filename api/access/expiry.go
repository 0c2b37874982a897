package access

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
)

const (
	// noticeDivisor is the divisor for the warning period: an expiry is announced during the last
	// 1/6 of a credential's lifetime.
	noticeDivisor = 6
	// inUseDivisor sets how long a token counts as in use after its last request: for its lifetime
	// divided by inUseDivisor. For a 90-day token that is 30 days, which bridges the gap between
	// the runs of a monthly job.
	inUseDivisor = 3
	// temporaryLifetime is the lifetime up to which a token counts as temporary, which means that
	// its owner expects it to expire.
	temporaryLifetime = 24 * time.Hour
	// fileTokenLifetime is the lifetime assumed for tokens from the token file, because that file
	// has no creation times.
	fileTokenLifetime = 90 * 24 * time.Hour
	// maxValidatorRequestGap is the longest time between two requests of a running validator
	// client. It is more than an epoch.
	maxValidatorRequestGap = 10 * time.Minute
)

// ExpiringToken is an access token that is still needed, and that has expired or is in the last
// sixth of its life.
type ExpiringToken struct {
	// Caller has the token's name and limits. Its Credential is the token's ID.
	Caller Caller
	// Notice is when the warnings about the expiry began. They cover the last sixth of the token's
	// lifetime.
	Notice, Expires time.Time
	// InFile means that the token is from the token file, and not from the replicated state.
	InFile bool
	// StopsDuties means that the token has expired and a validator still sends it.
	StopsDuties bool
}

// ExpiringTokens returns the tokens that need to be extended or revoked, in the order of their
// expiry.
func (g *Gate) ExpiringTokens(view *fsm.View, now time.Time) (list []ExpiringToken) {
	for t := range g.accessTokens(view) {
		use := g.uses.of(t.caller.Credential)
		if t.expires.IsZero() || t.suspended || now.Before(t.warningStart()) || !t.isInUse(use, now) {
			continue
		}
		t.caller.state = g.state
		sentAfterExpiry := !use.ByValidator.Before(t.expires)
		sentRecently := now.Sub(use.ByValidator) < maxValidatorRequestGap
		list = append(list, ExpiringToken{
			Caller: t.caller, Notice: t.warningStart(), Expires: t.expires, InFile: t.caller.Method == byTokenFile,
			StopsDuties: t.hasExpired(now) && sentAfterExpiry && sentRecently,
		})
	}
	slices.SortFunc(list, func(a, b ExpiringToken) int {
		return cmp.Or(a.Expires.Compare(b.Expires), cmp.Compare(a.Caller.Name, b.Caller.Name),
			cmp.Compare(a.Caller.Credential, b.Caller.Credential))
	})
	return list
}

// accessTokens iterates over the tokens of the token file and of the state. If both have a token,
// the file's entry counts.
func (g *Gate) accessTokens(view *fsm.View) iter.Seq[accessToken] {
	return func(yield func(accessToken) bool) {
		inFile := g.cfg.Tokens.all()
		for _, t := range inFile {
			if !yield(t) {
				return
			}
		}
		for t := range view.Tokens("") {
			if _, hidden := inFile[tokenHash(t.GetSha256())]; !hidden && !yield(storedToken(t)) {
				return
			}
		}
	}
}

// lifetime is the time from the token's creation, or from its last extension, to its expiry.
func (t accessToken) lifetime() time.Duration {
	if t.created.IsZero() {
		return fileTokenLifetime
	}
	return t.expires.Sub(cmp.Or(t.extended, t.created))
}

func (t accessToken) warningStart() time.Time { return t.expires.Add(-t.lifetime() / noticeDivisor) }

// isInUse reports whether the token is still in use, so that its expiry deserves a warning. A pod's
// token counts as in use even without requests, because a stopped pod needs the token at its next
// start. So does one that may wait for an exit.
func (t accessToken) isInUse(use TokenUse, now time.Time) bool {
	inUse := func(last time.Time) bool {
		return now.Sub(last) < max(t.lifetime()/inUseDivisor, maxValidatorRequestGap)
	}
	switch {
	case t.caller.Role == RolePod:
		return inUse(t.expires) || inUse(use.Last)
	case t.expires.Sub(t.created) <= temporaryLifetime:
		return inUse(use.ByValidator)
	case mayWaitForExit(t.caller):
		return inUse(t.expires) || inUse(use.Last)
	}
	return inUse(use.Last)
}

// mayWaitForExit reports whether a token has the grant of Lido's ejector, which can send no request
// for months, and must then be served at once.
func mayWaitForExit(c Caller) bool { return c.Role == RoleOperator && len(c.Pools) > 0 }

// MayWaitForExit reports whether the token counts as needed because it may be an ejector's.
func (t ExpiringToken) MayWaitForExit() bool { return mayWaitForExit(t.Caller) }

// MayServe reports whether a pod that authenticates with this token could be using keys of the
// named pool.
func (t ExpiringToken) MayServe(view *fsm.View, pool string) bool {
	namespaces := t.Caller.Namespaces
	if pod := t.Caller.Pod; pod != nil {
		if pools := view.PoolsOfPod(pod.Namespace, pod.Name); len(pools) > 0 {
			return slices.Contains(pools, pool)
		}
		namespaces = []string{pod.Namespace}
	}
	named := poolsByNamespace(view)
	reaches := func(namespace string) bool { return slices.Contains(named.reachedFrom(namespace), pool) }
	return t.Caller.InPool(pool) && (len(namespaces) == 0 || slices.ContainsFunc(namespaces, reaches))
}
