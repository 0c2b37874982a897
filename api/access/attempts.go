package access

import (
	"errors"
	"log/slog"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/node/ratelimit"
)

// Attempt describes a request for [Gate.LogAttempt].
type Attempt struct {
	RequestID string
	// Method and Route name the operation. Route is the pattern, such as /v1/keys/{pubkey}, because
	// the path can contain a secret by mistake.
	Method, Route string
	// Caller is the zero value if the request was not authenticated.
	Caller Caller
}

// attemptLog limits the log messages about denied requests. They get no audit record, or anybody
// could fill the Raft log and displace the records of changes.
//
// The limits keep one caller's flood from hiding the attempts of others. Each address and each
// credential has its own limit, and requests without a credential cannot use up the total of those
// that have one. A credential may try every operation once without losing a message.
type attemptLog struct {
	addresses, allAddresses                 *ratelimit.Buckets
	operations, credentials, allCredentials *ratelimit.Buckets
	// omitted counts the messages that were omitted since the last one.
	omitted atomic.Int64
}

func newAttemptLog() *attemptLog {
	return &attemptLog{
		addresses:      ratelimit.New(1, 10),
		allAddresses:   ratelimit.New(5, 100),
		operations:     ratelimit.New(1, 10),
		credentials:    ratelimit.New(1, 250),
		allCredentials: ratelimit.New(5, 500),
	}
}

// allows reports whether an attempt may be logged, and counts it.
func (l *attemptLog) allows(a Attempt, remote string) bool {
	now := time.Now()
	if a.Caller.Method == "" {
		return l.addresses.Take(addressPrefix(remote), now) == 0 && l.allAddresses.Take("", now) == 0
	}
	credential := a.Caller.Key()
	return l.operations.Take(credential+" "+a.Method+" "+a.Route, now) == 0 &&
		l.credentials.Take(credential, now) == 0 &&
		l.allCredentials.Take("", now) == 0
}

// tokenText matches an access token, even one with a typing error.
var tokenText = regexp.MustCompile(tokenPrefix + `\S+`)

// maxRequestID is the length of the longest request ID that is logged. Tokens are longer.
const maxRequestID = 64

// LogAttempt logs err if it comes from a denied request, and ignores other errors. The log messages
// are rate-limited.
func (g *Gate) LogAttempt(err error, a Attempt, log *slog.Logger) {
	denied, isDenied := errors.AsType[*deniedRequest](err)
	if !isDenied {
		return
	}
	if denied.caller.Method != "" {
		a.Caller = denied.caller
	}
	if !g.attempts.allows(a, denied.remote) {
		g.attempts.omitted.Add(1)
		return
	}
	if wasRevoked(g.state(), denied.unknownID) {
		a.Caller = Caller{Method: byToken, Credential: denied.unknownID}
	}
	if len(a.RequestID) > maxRequestID {
		a.RequestID = ""
	}
	// The reason can repeat a name from the request, where a token may be by mistake.
	reason := tokenText.ReplaceAllLiteralString(denied.Detail, "[redacted]")
	log.Warn("request denied", "request_id", a.RequestID, "remote", denied.remote, "method", a.Method, "route", a.Route,
		"caller", a.Caller.Name, "with", a.Caller.Method, "credential", a.Caller.Credential,
		"why", denied.reason, "reason", reason, "notLogged", g.attempts.omitted.Swap(0))
}

// wasRevoked reports whether the audit log has the revocation of a token. Only then may the ID of
// an unknown token be logged. Otherwise it could be a part of the hash of somebody's password.
func wasRevoked(view *fsm.View, id string) bool {
	if id == "" {
		return false
	}
	for a := range view.Audit(0) {
		isRevocation := a.GetObject() == id && a.GetAction() == auditaction.TokenRevoke.Name()
		if isRevocation && a.GetOutcome() == audit.OutcomeDone {
			return true
		}
	}
	return false
}
