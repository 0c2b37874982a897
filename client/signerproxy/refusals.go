package signerproxy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// This file decides whether one node's answer counts as the cluster's. A refusal is final, because some guards are each member's
// own: each asks its own beacon nodes. Asking on after a refusal would find the one member that cannot see the danger.

// ownReasons has the exceptions: the refusals of a node that has not checked the message, and may have other tokens or flags than the
// rest. Such a refusal is returned only if the other nodes have nothing better. A reason that is not listed is final.
var ownReasons = []string{
	// The node does not know the caller.
	"unauthenticated", "no-credentials", "expired-token",
	// It does not know the key, or that the pod has it.
	"unknown-key", "not-holder", "no-share",
	// It has another chain.
	"invalid", "malformed",
	// It does not know the route or the type, or has not received the whole request.
	"unknown-path", "not-signed", "interrupted",
	// It has another clock.
	"clock-differs",
	// It is at a limit.
	"too-much-at-once", "too-many-decisions", "too-many-reports", "too-many-changes", "too-many-requests",
}

const (
	publicKeysPath = "/api/v1/eth2/publicKeys"
	// noKeysVersion is the version of a share without keys.
	noKeysVersion = "0"
	// signatureDigits is the length of a BLS signature in hexadecimal.
	signatureDigits = 192
)

// worth says what an answer means for its request. Of two answers that are not final, the one with the higher worth is returned.
type worth int

const (
	// askAgain means that the node waits for its beacon nodes, and expects the request again.
	askAgain worth = iota
	// unable is a node's failure, such as having no leader, or no answer from its beacon nodes.
	unable
	// unintelligible is no answer of a Keysteward node.
	unintelligible
	// tokenRefused says less than any other refusal.
	tokenRefused
	// refusedByOne is any other of the ownReasons.
	refusedByOne
	// noKeys is an empty list of keys.
	noKeys
	// final is a refusal, or a result that says nothing about whose cluster it is.
	final
	// knowsPod is a result from a cluster in which the pod has keys.
	knowsPod
)

func worthOf(r *http.Request, a *answer) worth {
	if a.status == http.StatusOK {
		return worthOfResult(r, a)
	}
	f := failureIn(a.body)
	// Status 412 needs no reason, because nodes up to version 0.5.0 name none. Other programs, such as Kubernetes, have reasons too.
	mayProtect := a.status == http.StatusPreconditionFailed || (a.isOurs() && f.Reason != "")
	switch {
	case f.Undecided && a.status == http.StatusAccepted:
		return askAgain
	case f.Undecided:
		return final
	case f.Unopposed, a.status >= http.StatusInternalServerError:
		return unable
	case mayProtect && !slices.Contains(ownReasons, f.Reason):
		return final
	case f.Code == 0 && !a.isOurs():
		return unintelligible
	case a.status == http.StatusUnauthorized:
		return tokenRefused
	}
	return refusedByOne
}

func worthOfResult(r *http.Request, a *answer) worth {
	switch {
	case r.URL.Path == sharePath:
		return worthOfShare(a.body)
	case r.URL.Path == publicKeysPath:
		return worthOfList(a.body)
	case r.Method != http.MethodPost:
		return final
	case a.isOurs(), looksSigned(a.body):
		return knowsPod
	}
	return unintelligible
}

func worthOfShare(body []byte) worth {
	var share struct {
		SecondsPerSlot int64             `json:"secondsPerSlot"`
		ShareVersion   string            `json:"shareVersion"`
		Keys           []json.RawMessage `json:"keys"`
	}
	switch {
	case json.Unmarshal(body, &share) != nil, share.SecondsPerSlot < 1:
		return unintelligible
	case share.ShareVersion == noKeysVersion:
		return noKeys
	case len(share.Keys) > 0:
		return knowsPod
	}
	return final
}

func worthOfList(body []byte) worth {
	var keys []json.RawMessage
	switch {
	case json.Unmarshal(body, &keys) != nil:
		return unintelligible
	case len(keys) == 0:
		return noKeys
	}
	return knowsPod
}

// looksSigned accepts a signature as text or in a JSON object.
func looksSigned(body []byte) bool {
	_, rest, _ := bytes.Cut(body, []byte("0x"))
	return len(rest)-len(bytes.TrimLeft(rest, "0123456789abcdef")) == signatureDigits
}

func (a *answer) cluster() string { return a.header.Get(wire.ClusterHeader) }

func (a *answer) isOurs() bool {
	return a.cluster() != "" || a.header.Get(wire.SignerBatchHeader) != ""
}

// refusals collects the answers to one request that were not final.
type refusals struct {
	count int
	// best is the one to return, worth is its worth, and standing is that of its cluster.
	best     *answer
	worth    worth
	standing standing
}

func (f *refusals) add(a *answer, w worth, s standing) {
	f.count++
	if w == unintelligible {
		s = foreign
	}
	betterInCluster := s == f.standing && w > f.worth
	if f.best == nil || s > f.standing || betterInCluster {
		f.best = a
		f.worth = w
		f.standing = s
	}
}

// areShared reports whether the refusal is that of the pod's cluster, as far as the proxy can tell after it has tried all nodes.
func (f *refusals) areShared(nodes int) bool {
	suffices := f.count > nodes/2 || f.worth == noKeys
	return f.count == nodes || (suffices && f.standing != foreign)
}

func (f *refusals) asError() error {
	return fmt.Errorf("an answer with status %d that may be one signer's own: %.200s", f.best.status, strings.TrimSpace(reasonIn(f.best.body)))
}

const (
	// recheckEvery is how often one request asks all nodes again about a refusal that they have shared.
	recheckEvery = 5 * time.Second
	// maxShared bounds the remembered refusals, whose reasons and types come from outside.
	maxShared = 256
)

// sharedRefusals remembers the refusals that the nodes have shared, so that a pod with a wrong token does not send all its requests
// to all of them. Blocks are rare and precious, so they always go on.
type sharedRefusals struct {
	mu sync.Mutex
	// checkedAt is when a request last went on to the other nodes.
	checkedAt map[refusalClass]time.Time
}

type refusalClass struct {
	kind, reason string
	status       int
}

func classOf(m summary, a *answer) refusalClass {
	return refusalClass{kind: m.kind, reason: failureIn(a.body).Reason, status: a.status}
}

// accepts reports whether a refusal can be returned at once. Otherwise the caller asks the other nodes.
func (s *sharedRefusals) accepts(class refusalClass) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, shared := s.checkedAt[class]
	if shared && time.Since(at) >= recheckEvery {
		s.checkedAt[class] = time.Now()
		return false
	}
	return shared
}

func (s *sharedRefusals) remember(class refusalClass) {
	if strings.HasPrefix(class.kind, "BLOCK") {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checkedAt == nil || len(s.checkedAt) >= maxShared {
		s.checkedAt = map[refusalClass]time.Time{}
	}
	s.checkedAt[class] = time.Now()
}

// forget is called when one node has served what another refused.
func (s *sharedRefusals) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.checkedAt)
}
