package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/outside"
)

// These are types of problems for [IsType]. The file openapi.yaml lists all types.
const (
	TypeNotFound       = "not-found"
	TypeStaleFence     = "stale-fence"
	TypeStaleStop      = "stale-stop"
	TypeSeedExists     = "seed-exists"
	TypeStaleRecipient = "stale-recipient"
	TypeNoKeysLeft     = "no-keys-left"
	TypePoolShort      = "pool-short"
	TypeCustodyFixed   = "custody-fixed"
	TypeNotTheHolder   = "not-the-holder"
	TypeLeasesOff      = "leases-off"
	TypeNoWatermarks   = "no-watermarks"
	TypeOutcomeUnknown = "outcome-unknown"
	TypeNoLeader       = "no-leader"

	TypeUnauthenticated = "unauthenticated"
	TypeForbidden       = "forbidden"

	// TypeExists means that an object with this name already exists.
	TypeExists = "exists"
	// TypeInUse means that another object refers to this one.
	TypeInUse = "in-use"
	// TypeWrongState means that the request is not possible in the current state of an object, such
	// as a logical cloud.
	TypeWrongState = "wrong-state"
	// TypeDisputed means that a restore has withheld rights of the logical cloud. See [ActOptions].
	TypeDisputed = "disputed"
	// TypeIncomplete means that the logical cloud cannot be instantiated yet.
	TypeIncomplete = "incomplete"
	// TypeCertificateRefused means that Kubernetes denied the certificate, or that its signer
	// failed.
	TypeCertificateRefused = "certificate-refused"
)

// typeBlank is the type of an error answer that is not Keysteward's problem document.
const typeBlank = "about:blank"

var (
	// ErrUnavailable is wrapped when no server could answer in time, or when another program, such
	// as a gateway, has answered with an error in Keysteward's place.
	ErrUnavailable = errors.New("no server could answer")
	// ErrOutcomeUnknown is wrapped when a change may or may not have happened. Repeating the call
	// is safe, except for restoring a backup, [Client.Act], and [Client.Transfer] without a target.
	ErrOutcomeUnknown = errors.New("the outcome is unknown")
	// ErrRedirect is wrapped when a server redirects to an origin that is not a member, or
	// from https to http. Nothing was sent there.
	ErrRedirect = errors.New("redirect rejected")
	// ErrAnswer is wrapped when an answer does not match the request, is inconsistent, or shows
	// that the server's URL has the wrong port or scheme. The client discards such an answer.
	ErrAnswer = errors.New("the server's answer cannot be trusted")
)

// Problem is an error answer (RFC 9457). If its type is about:blank, the answer may come from
// another program, such as a gateway, so its status does not count as a refusal by Keysteward.
type Problem wire.Problem

// Error returns the detail, status, type, and the request ID for searching server logs.
func (p *Problem) Error() string {
	var b strings.Builder
	b.WriteString(p.Detail)
	if p.Detail == "" {
		b.WriteString(p.Title)
	}
	fmt.Fprintf(&b, " (%d %s", p.Status, p.Type)
	if p.Field != "" {
		b.WriteString(", field " + p.Field)
	}
	if p.RequestID != "" {
		b.WriteString(", request " + p.RequestID)
	}
	b.WriteString(")")
	return b.String()
}

// IsType reports whether an error wraps a Problem of this type.
func IsType(err error, problemType string) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && p.Type == problemType
}

// decodeProblem decodes an error answer. If the answer is not Keysteward's problem document, the
// result has the type about:blank (RFC 9457).
func (c *Client) decodeProblem(r reply) *Problem {
	var p Problem
	if err := json.Unmarshal(r.body, &p); err != nil || !p.isFromKeysteward(r) {
		p = Problem{Type: typeBlank, Title: http.StatusText(r.status), Detail: quoteErrorPage(r)}
	}
	p.Status = r.status
	if p.RequestID == "" {
		p.RequestID = r.header.Get("X-Request-Id")
	}
	return &p
}

// keystewardProblemType matches the types of Keysteward's problems. Other programs usually use URLs
// as types.
var keystewardProblemType = regexp.MustCompile(`^[a-z0-9-]+$`)

// isFromKeysteward distinguishes Keysteward's problem from a gateway's. The cluster ID header is
// not enough for that, because a node omits it until it has joined a cluster. Every problem
// document of a node does contain the HTTP status and the request ID.
func (p *Problem) isFromKeysteward(r reply) bool {
	hasStatusAndID := p.Status == r.status && p.RequestID != ""
	return keystewardProblemType.MatchString(p.Type) && (r.cluster() != "" || hasStatusAndID)
}

// isFromGateway reports whether another program has answered a call with an error. Only Keysteward
// can refuse a request, so such an error counts as an outage, whatever its status. An answer to
// HEAD has no body that would show who sent it, so the result is false.
func (q call) isFromGateway(err error) bool {
	return IsType(err, typeBlank) && q.method != http.MethodHead
}

// retriesAfterGatewayError reports whether err is a gateway's error after which the call retries,
// as it does after status 503. Other calls end at once, because a person is waiting for them and
// may have given a wrong address.
func (q call) retriesAfterGatewayError(err error) bool {
	return (q.retryForever || q.retryGatewayErrors) && q.isFromGateway(err)
}

// quoteErrorPage quotes the error page of another program, such as an ingress. It redacts the
// request's token, which such a page can echo.
func quoteErrorPage(r reply) string {
	text := outside.Secrets{string(r.token)}.Reason(r.body)
	if text == "" {
		text = http.StatusText(r.status)
	}
	return fmt.Sprintf("something other than Keysteward, such as a gateway, answered %q", text)
}
