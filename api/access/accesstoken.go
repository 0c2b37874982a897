package access

import (
	"crypto/sha256"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

type tokenHash = [sha256.Size]byte

// accessToken is a token from the token file (--token-hashes) or from the replicated state.
type accessToken struct {
	caller Caller
	// created is zero for a token from the token file. extended is zero if the token was never
	// extended, and expires is zero if the token never expires.
	created, extended, expires time.Time
	suspended                  bool
}

func storedToken(t *fsmpb.Token) accessToken {
	caller := Caller{
		Name:       t.GetName(),
		Role:       Role(t.GetRole()),
		Namespaces: t.GetNamespaces(),
		Projects:   t.GetProjects(),
		Pools:      t.GetPools(),
		Method:     byToken,
		Credential: t.GetId(),
	}
	return accessToken{
		caller:    caller.forPod(t.GetPod(), int(t.GetMaxKeys())),
		suspended: t.GetSuspended(),
		created:   timeFromWallMs(t.GetCreatedWallMs()),
		extended:  timeFromWallMs(t.GetExtendedWallMs()),
		expires:   timeFromWallMs(t.GetExpiresWallMs()),
	}
}

func timeFromWallMs(wallMs int64) time.Time {
	if wallMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(wallMs)
}

func (t accessToken) hasExpired(now time.Time) bool {
	return !t.expires.IsZero() && !now.Before(t.expires)
}

func (t accessToken) isValid(now time.Time) bool { return !t.suspended && !t.hasExpired(now) }

// String names the token in errors.
func (t accessToken) String() string { return "token " + t.caller.Name + t.caller.OfPod() }
