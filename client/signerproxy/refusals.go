package signerproxy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/outside"
)

// This file classifies a node's answer as a replyKind (see inquiry.go), and remembers the refusals
// on which the nodes have agreed.

const (
	publicKeysPath = "/api/v1/eth2/publicKeys"
	// noKeysVersion is the version of a share without keys.
	noKeysVersion = "0"
	// signatureDigits is the length of a BLS signature in hexadecimal.
	signatureDigits = 192
)

func kindOf(r *http.Request, a *answer) replyKind {
	if a.status == http.StatusOK {
		return kindOfResult(r, a)
	}
	f := parseFailure(a.body)
	// Decide whether the refusal may protect a stake. Status 412 counts even without a reason,
	// because a gateway may have replaced the body. With other statuses, a reason counts only if it
	// comes from Keysteward, because other programs, such as Kubernetes, also send a "reason"
	// field.
	mayProtect := a.status == http.StatusPreconditionFailed || (a.isFromKeysteward() && f.Reason != "")
	switch {
	case f.Undecided && a.status == http.StatusAccepted:
		return stillChecking
	case f.Undecided:
		return finalRefusal
	case f.Unopposed, a.status >= http.StatusInternalServerError:
		return nodeFailure
	case mayProtect && signerreason.Code(f.Reason).Class() != signerreason.Local:
		return finalRefusal
	case !a.isSignersFailure(f):
		return notKeysteward
	case a.status == http.StatusUnauthorized:
		return tokenRefused
	}
	return localRefusal
}

func kindOfResult(r *http.Request, a *answer) replyKind {
	switch {
	case r.URL.Path == sharePath:
		return kindOfShare(a.body)
	case r.URL.Path == publicKeysPath:
		return kindOfList(a.body)
	case r.Method != http.MethodPost:
		return plainResult
	case a.isFromKeysteward(), looksSigned(a.body):
		return podResult
	}
	return notKeysteward
}

func kindOfShare(body []byte) replyKind {
	var share struct {
		SecondsPerSlot int64             `json:"secondsPerSlot"`
		ShareVersion   string            `json:"shareVersion"`
		Keys           []json.RawMessage `json:"keys"`
	}
	switch {
	case json.Unmarshal(body, &share) != nil, share.SecondsPerSlot < 1:
		return notKeysteward
	case share.ShareVersion == noKeysVersion:
		return emptyList
	case len(share.Keys) > 0:
		return shareResult
	}
	return plainResult
}

func kindOfList(body []byte) replyKind {
	var keys []json.RawMessage
	switch {
	case json.Unmarshal(body, &keys) != nil:
		return notKeysteward
	case len(keys) == 0:
		return emptyList
	}
	return podResult
}

// looksSigned accepts a signature as text or in a JSON object.
func looksSigned(body []byte) bool {
	_, rest, _ := bytes.Cut(body, []byte("0x"))
	return len(rest)-len(bytes.TrimLeft(rest, "0123456789abcdef")) == signatureDigits
}

func (a *answer) cluster() string { return a.header.Get(wire.ClusterHeader) }

func (a *answer) isFromKeysteward() bool {
	return a.cluster() != "" || a.header.Get(wire.SignerBatchHeader) != ""
}

// isSignersFailure distinguishes a signer's error from a gateway's, which may be JSON with a code
// too. If the identifying headers are missing, a signer can be recognized only by the body.
func (a *answer) isSignersFailure(f wire.SignerFailure) bool {
	repeatsMessage := f.Error != "" && f.Error == f.Message
	hasOurReason := signerreason.Code(f.Reason).Class() == signerreason.Local
	return a.isFromKeysteward() || (f.Code == a.status && (repeatsMessage || hasOurReason))
}

// gatewayError returns an error if an answer looks like a refusal, but comes from another program.
// Status 412 for a signature always counts as a refusal: a gateway may have replaced only the body,
// and a client that repeats the request could get the signature from another member.
func gatewayError(r *http.Request, a *answer) error {
	mayProtect := a.status == http.StatusPreconditionFailed && r.URL.Path != sharePath
	resemblesRefusal := a.status >= http.StatusMultipleChoices && a.status < http.StatusInternalServerError
	if !resemblesRefusal || mayProtect || a.isSignersFailure(parseFailure(a.body)) {
		return nil
	}
	return fmt.Errorf("something other than Keysteward, such as a gateway, answered with status %d: %q",
		a.status, outside.Secrets{}.Reason(a.body))
}

const (
	// recheckEvery is how often one request asks all nodes again about a refusal on which they have
	// agreed.
	recheckEvery = 5 * time.Second
	// maxAgreed bounds the remembered refusals, whose reasons and types come from outside.
	maxAgreed = 256
)

// agreedRefusals remembers the refusals on which the nodes have agreed, so that a pod with a wrong
// token does not send every request to every node. Refusals of blocks are never remembered, because
// blocks are rare and valuable.
type agreedRefusals struct {
	mu sync.Mutex
	// checkedAt is when the other nodes were last asked after a refusal of this class.
	checkedAt map[refusalClass]time.Time
}

type refusalClass struct {
	kind, reason string
	status       int
}

func classOf(m requestSummary, a *answer) refusalClass {
	return refusalClass{kind: m.kind, reason: parseFailure(a.body).Reason, status: a.status}
}

// recall reports whether a refusal can be returned at once. If its recheck is due, only one caller
// gets false, and asks the other nodes.
func (s *agreedRefusals) recall(class refusalClass) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, known := s.checkedAt[class]
	if known && time.Since(at) >= recheckEvery {
		s.checkedAt[class] = time.Now()
		return false
	}
	return known
}

func (s *agreedRefusals) remember(class refusalClass) {
	if strings.HasPrefix(class.kind, "BLOCK") {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checkedAt == nil || len(s.checkedAt) >= maxAgreed {
		s.checkedAt = map[refusalClass]time.Time{}
	}
	s.checkedAt[class] = time.Now()
}

// forget is called when one node has served what another refused.
func (s *agreedRefusals) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.checkedAt)
}
