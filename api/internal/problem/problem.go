// Package problem has the errors of the API (RFC 9457).
//
// A problem never quotes a long value from the request. Such a value may be a token or a key that
// was put in the wrong field, and errors are copied into logs and tickets.
package problem

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// Kind is a type of problem. Its name never changes.
type Kind struct {
	Name   string // Name is the field `type` of the JSON, a relative URI reference.
	Status int
	title  string
}

// All lists every [Kind].
var All []Kind

func newKind(name string, status int, title string) Kind {
	k := Kind{name, status, title}
	All = append(All, k)
	return k
}

// These are the kinds of problems. Callers see the first argument as the problem's type.
var (
	InvalidField          = newKind("invalid-field", http.StatusBadRequest, "Invalid field")
	MalformedBody         = newKind("malformed-body", http.StatusBadRequest, "Malformed body")
	MalformedJSON         = newKind("malformed-json", http.StatusUnprocessableEntity, "Malformed JSON")
	BodyTooLarge          = newKind("body-too-large", http.StatusRequestEntityTooLarge, "Body too large")
	UnsupportedMedia      = newKind("unsupported-media-type", http.StatusUnsupportedMediaType, "Unsupported media type")
	Unauthenticated       = newKind("unauthenticated", http.StatusUnauthorized, "Authentication required")
	Forbidden             = newKind("forbidden", http.StatusForbidden, "Permission denied")
	TooManyRequests       = newKind("too-many-requests", http.StatusTooManyRequests, "Too many requests")
	KubernetesUnavailable = newKind("kubernetes-unavailable", http.StatusServiceUnavailable,
		"Cannot verify the pod's identity")
	TokenExists      = newKind("token-exists", http.StatusConflict, "Token exists")
	TooManyTokens    = newKind("too-many-tokens", http.StatusConflict, "Too many tokens")
	TurnedOff        = newKind("turned-off", http.StatusNotFound, "The feature is turned off")
	NotFound         = newKind("not-found", http.StatusNotFound, "Not found")
	MethodNotAllowed = newKind("method-not-allowed", http.StatusMethodNotAllowed, "Method not allowed")
	Disputed         = newKind("disputed", http.StatusConflict, "A restore has left the cloud disputed")
	StaleFence       = newKind("stale-fence", http.StatusConflict, "Allocation has changed")
	StaleStop        = newKind("stale-stop", http.StatusConflict, "Deposit stop has changed")
	KeyInUse         = newKind("key-in-use", http.StatusConflict, "Key in use")
	OnlyCopy         = newKind("only-copy", http.StatusConflict, "Only copy")
	SeedExists       = newKind("seed-exists", http.StatusConflict, "Cluster has a different seed")
	StaleRecipient   = newKind("stale-recipient", http.StatusConflict, "Encrypted for another leader")
	PoolShort        = newKind("pool-short", http.StatusConflict, "Not enough free keys and deposits are disabled")
	NoKeysLeft       = newKind("no-keys-left", http.StatusConflict, "The pod has lost all keys that it asks for")
	NoKeystores      = newKind("no-keystores", http.StatusConflict, "The pool does not allow keystores")
	ExitLimit        = newKind("exit-limit", http.StatusConflict, "Daily limit of exits reached")
	OffersUnknown    = newKind("offers-unknown", http.StatusConflict, "Earlier deposit data may exist")
	NotReady         = newKind("not-ready", http.StatusServiceUnavailable, "The leader is searching the chain")
	CustodyFixed     = newKind("custody-fixed", http.StatusConflict,
		"Pod cannot use both keystores and the remote signer")
	LeasesOff          = newKind("leases-off", http.StatusConflict, "Leases off")
	NotTheHolder       = newKind("not-the-holder", http.StatusConflict, "Not the holder")
	NoWatermarks       = newKind("no-watermarks", http.StatusConflict, "Slashing protection is not configured")
	OtherChain         = newKind("other-chain", http.StatusConflict, "Slashing protection is for another chain")
	NoBeaconNode       = newKind("no-beacon-node", http.StatusConflict, "No beacon node")
	BeaconUnavailable  = newKind("beacon-unavailable", http.StatusServiceUnavailable, "Beacon node unavailable")
	ExitRejected       = newKind("exit-rejected", http.StatusConflict, "Beacon node rejected the exit")
	LastKey            = newKind("last-key", http.StatusConflict, "Cannot remove the last key-encryption key")
	MembersStranded    = newKind("members-stranded", http.StatusConflict, "Members would stay sealed")
	KeyRemoved         = newKind("key-removed", http.StatusConflict, "Key removed")
	KeyNotHere         = newKind("key-not-here", http.StatusConflict, "Leader cannot use this key-encryption key")
	QuorumAtRisk       = newKind("quorum-at-risk", http.StatusConflict, "Change would lose the quorum")
	LessTolerant       = newKind("less-tolerant", http.StatusConflict, "Change reduces fault tolerance")
	CannotJoin         = newKind("not-let-in", http.StatusConflict, "Node cannot join")
	NotCaughtUp        = newKind("not-caught-up", http.StatusConflict, "Not caught up")
	TransferFailed     = newKind("can-not-lead", http.StatusConflict, "Leadership transfer failed")
	MembersBusy        = newKind("members-busy", http.StatusServiceUnavailable, "Concurrent membership change")
	Exists             = newKind("exists", http.StatusConflict, "Already exists")
	InUse              = newKind("in-use", http.StatusConflict, "In use")
	WrongState         = newKind("wrong-state", http.StatusConflict, "Not possible in this state")
	Incomplete         = newKind("incomplete", http.StatusBadRequest, "Logical cloud is incomplete")
	TooMany            = newKind("too-many", http.StatusConflict, "Limit reached")
	StaleGeneration    = newKind("stale-generation", http.StatusConflict, "Logical cloud has changed")
	CertificateRefused = newKind("certificate-refused", http.StatusConflict, "Certificate refused")
	RestoreUnconfirmed = newKind("restore-unconfirmed", http.StatusServiceUnavailable, "Restore unconfirmed")
	RestoreIncomplete  = newKind("restore-incomplete", http.StatusConflict, "Restore cannot be confirmed yet")
	DamagedBackup      = newKind("damaged-backup", http.StatusUnprocessableEntity, "Damaged backup")
	NotABackup         = newKind("not-a-backup", http.StatusBadRequest, "Not a backup")
	UnreadableBackup   = newKind("unreadable-backup", http.StatusConflict, "Stored backup cannot be read")
	ForeignBackup      = newKind("foreign-backup", http.StatusConflict, "No key-encryption key for this backup")
	NewerBackup        = newKind("newer-backup", http.StatusConflict, "Backup is from a newer version")
	OtherCluster       = newKind("other-cluster", http.StatusConflict, "Backup is from another cluster")
	OlderBackup        = newKind("older-backup", http.StatusConflict, "Restore would discard newer changes")
	CacheMissing       = newKind("cache-missing", http.StatusConflict, "Cache is missing")
	NoSpace            = newKind("no-space", http.StatusInsufficientStorage, "Not enough disk space")
	NoMemory           = newKind("no-memory", http.StatusInsufficientStorage, "Not enough memory")
	FeatureLevel       = newKind("feature-level", http.StatusConflict, "Feature level too low")
	RestoreUnderWay    = newKind("restore-under-way", http.StatusConflict, "Restore in progress")
	NotLeader          = newKind("not-leader", http.StatusTemporaryRedirect, "Not leader")
	NoLeader           = newKind("no-leader", http.StatusServiceUnavailable, "No leader")
	OutcomeUnknown     = newKind("outcome-unknown", http.StatusServiceUnavailable, "Outcome unknown")
	Sealed             = newKind("sealed", http.StatusServiceUnavailable, "The node is sealed")
	WrongNetwork       = newKind("wrong-network", http.StatusServiceUnavailable,
		"The node's flags name another network")
	Overloaded = newKind("overloaded", http.StatusServiceUnavailable, "The node is overloaded")
	Internal   = newKind("internal", http.StatusInternalServerError, "Internal error")
)

// Problem is an error for the caller.
type Problem struct {
	Kind     Kind
	Detail   string
	Field    string
	Retry    time.Duration
	Location string
	// Challenge is the value of the WWW-Authenticate header.
	Challenge string
}

// Error implements error.
func (p *Problem) Error() string { return p.Kind.Name + ": " + p.Detail }

// New creates a problem. A problem with status 503 gets a Retry-After of one second.
func New(k Kind, format string, args ...any) *Problem {
	p := &Problem{Kind: k, Detail: fmt.Sprintf(format, args...)}
	if k.Status == http.StatusServiceUnavailable {
		p.Retry = time.Second
	}
	return p
}

// BadField creates the problem for an invalid field, parameter or header.
func BadField(field, format string, args ...any) *Problem {
	p := New(InvalidField, "%s: %s", field, fmt.Sprintf(format, args...))
	p.Field = field
	return p
}

// Body returns the JSON body that is sent to the caller.
func (p *Problem) Body(requestID string) wire.Problem {
	return wire.Problem{
		Type: p.Kind.Name, Title: p.Kind.title, Status: p.Kind.Status,
		Detail: p.Detail, Field: p.Field, RequestID: requestID,
	}
}

// Write sends the problem.
func (p *Problem) Write(w http.ResponseWriter, requestID string) {
	h := w.Header()
	h.Set("Content-Type", "application/problem+json")
	h.Set("Cache-Control", "no-store")
	if p.Retry > 0 {
		h.Set("Retry-After", RetryAfter(p.Retry))
	}
	if p.Location != "" {
		h.Set("Location", p.Location)
	}
	if p.Challenge != "" {
		h.Set("WWW-Authenticate", p.Challenge)
	}
	body, err := json.Marshal(p.Body(requestID))
	if err != nil {
		panic(fmt.Sprintf("a problem does not encode: %v", err))
	}
	w.WriteHeader(p.Kind.Status)
	_, _ = w.Write(append(body, '\n'))
}

// RetryAfter formats a duration for the header Retry-After, rounded up to whole seconds.
func RetryAfter(d time.Duration) string {
	return strconv.FormatInt(int64((d+time.Second-1)/time.Second), 10)
}
