package signer

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

var (
	// errBody means that the request body could not be read, or is too long.
	errBody = errors.New("read the request")
	errPath = errors.New("no such path or method: the signer's URL must have no path")
)

// handle wraps a handler with authentication and error handling. The handler fills in the
// [signer.Failure] as it learns about the request, so that a failure is counted with those details.
func (s *Server) handle(
	answer func(http.ResponseWriter, *http.Request, access.Holder, *signer.Failure) error,
) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(wire.SignerBatchHeader, "1")
		var f signer.Failure
		holder, err := s.authenticate(r)
		if err != nil {
			s.fail(w, r, holder, f, err)
			return
		}
		release, err := holder.Reserve(access.RequestMemory)
		if err == nil {
			defer release()
			err = answer(w, r, holder, &f)
		}
		if err != nil {
			s.fail(w, r, holder, f, err)
		}
	}
}

func (s *Server) authenticate(r *http.Request) (access.Holder, error) {
	if check := s.cfg.BelowFloor; check != nil {
		if err := check(); err != nil {
			return access.Holder{}, fmt.Errorf("%w: %w", signer.ErrUnavailable, err)
		}
	}
	holder, err := s.authenticateByCurrentState(r)
	if err != nil && hasCredentials(r) && !errors.Is(err, access.ErrUnknownToken) {
		// If this node's clock is wrong, report that instead, because a valid credential can then
		// seem expired. The resulting server error makes signer-proxy try another node.
		err = cmp.Or(s.cfg.Signer.CheckClock(), err)
	}
	return holder, err
}

// authenticateByCurrentState catches up with the leader unless the state is known to be current:
// the token may have been revoked, or the keys may have moved. Even a current state can lack a very
// recent change, so the node also catches up before it rejects a token.
func (s *Server) authenticateByCurrentState(r *http.Request) (access.Holder, error) {
	current := s.cfg.Holders.StateIsCurrent() && !s.cfg.Signer.Stale()
	if current || !hasCredentials(r) {
		holder, err := s.cfg.Holders.Authenticate(r)
		if !access.DependsOnState(err) {
			return holder, err
		}
	}
	if err := s.cfg.Signer.Update(r.Context()); err != nil {
		if cause := s.cfg.Signer.Healthy(); errors.Is(cause, node.ErrMissedRestore) {
			err = cause // This error says why the node cannot catch up, and what to do.
		}
		return access.Holder{}, err
	}
	return s.cfg.Holders.Authenticate(r)
}

func hasCredentials(r *http.Request) bool {
	hasCertificate := r.TLS != nil && len(r.TLS.PeerCertificates) > 0
	return r.Header.Get("Authorization") != "" || hasCertificate
}

func (s *Server) fail(w http.ResponseWriter, r *http.Request, holder access.Holder, f signer.Failure, err error) {
	if errors.Is(err, confirm.ErrAskAgain) {
		// The caller repeats the request, so no failure is counted.
		answerFailure(w, http.StatusAccepted, "", err)
		return
	}
	if f.Pod == nil {
		f.Pod = holder.Named()
	}
	status, reason := classifyError(r, err)
	f.Reason = string(reason)
	if limit := exceededLimit(err); limit != "" {
		f.Reason = limit
		status = http.StatusInternalServerError
		if f.Type == shareRequest {
			// Status reports come only from signer-proxy, which understands 429.
			status = http.StatusTooManyRequests
		}
	}
	if p := (*problem.Problem)(nil); errors.As(err, &p) {
		s.cfg.Holders.LogAttempt(err, attemptOf(r, holder), s.cfg.Logger)
		err = errors.New(p.Detail)
	}
	if f.Type == shareRequest && status == http.StatusPreconditionFailed {
		if f.Reason == string(fsm.NotFound) {
			status = http.StatusNotFound
		}
		err = errors.New(strings.TrimPrefix(err.Error(), signer.ErrRefused.Error()+": "))
		f.Reason = string(signerreason.NoShare)
	}
	f.Err = err
	// Count the failure, unless it is a server error (5xx) in answer to a signer-proxy's status
	// report. The proxy repeats that report every second anyway.
	if f.Type != shareRequest || status < http.StatusInternalServerError {
		s.cfg.Signer.Failed(f)
	}
	if status == http.StatusUnauthorized {
		// Some clients send their password only after this challenge.
		w.Header().Set("WWW-Authenticate", `Basic realm="keysteward", charset="UTF-8"`)
	}
	if holder.Caller().Limited() && errors.Is(err, confirm.ErrUnconfirmed) {
		err = withoutHostsError{err}
	}
	answerFailure(w, status, f.Reason, err)
}

// withoutHostsError is a [confirm.ErrUnconfirmed] whose text does not name the beacon nodes.
type withoutHostsError struct{ error }

func (withoutHostsError) Error() string {
	return fmt.Sprintf("%v: %v: the cluster's operator can see each beacon node's answer in keysteward status",
		signer.ErrRefused, confirm.ErrUnconfirmed)
}

func (e withoutHostsError) Unwrap() error { return e.error }

func attemptOf(r *http.Request, holder access.Holder) access.Attempt {
	method, route, _ := strings.Cut(r.Pattern, " ")
	return access.Attempt{
		RequestID: r.Header.Get("X-Request-Id"), Method: method, Route: route, Caller: holder.Caller(),
	}
}

func answerFailure(w http.ResponseWriter, status int, reason string, err error) {
	answerJSON(w, status, wire.SignerFailure{
		Code: status, Message: err.Error(), Error: err.Error(), Reason: reason,
		Unopposed: errors.Is(err, confirm.ErrUnopposed), Undecided: errors.Is(err, confirm.ErrUndecided),
	})
}

// exceededLimit returns the name of the limit that a request has exceeded, or "" if it failed for
// another reason.
func exceededLimit(err error) string {
	reason := signer.ReasonOf(err)
	if reason == string(signer.TooManyChanges) || reason == string(signer.TooManyDecisions) {
		return reason
	}
	return access.LimitOf(err)
}

// classifyError returns a status that validator clients understand, and the reason for metrics and
// logs.
func classifyError(r *http.Request, err error) (status int, reason signerreason.Code) {
	var invalid *message.Error
	var denied *problem.Problem
	switch {
	case errors.Is(err, access.ErrExpiredToken):
		return http.StatusUnauthorized, signerreason.ExpiredToken
	case errors.As(err, &denied):
		if denied.Kind.Status != http.StatusUnauthorized && denied.Kind.Status != http.StatusForbidden {
			// Kubernetes is unreachable, or the address has sent too many wrong tokens.
			return http.StatusInternalServerError, signerreason.Unavailable
		}
		if !hasCredentials(r) {
			return http.StatusUnauthorized, signerreason.NoCredentials
		}
		return http.StatusUnauthorized, signerreason.Unauthenticated
	case errors.As(err, &invalid) && (invalid.Kind == message.Incomplete || invalid.Kind == message.WrongRoot):
		return http.StatusInternalServerError, signerreason.Malformed
	case invalid != nil && invalid.Kind == message.NotSigned:
		return http.StatusBadRequest, signerreason.NotSigned
	case invalid != nil, errors.As(err, new(*http.MaxBytesError)):
		return http.StatusBadRequest, signerreason.Malformed
	case errors.Is(err, errBody):
		// The client gave up, which does not mean that it is misconfigured.
		return http.StatusBadRequest, signerreason.Interrupted
	case errors.Is(err, errPath):
		return http.StatusNotFound, signerreason.UnknownPath
	case errors.Is(err, signer.ErrUnknownKey), errors.Is(err, access.ErrNotVisible):
		return http.StatusNotFound, signerreason.UnknownKey
	case errors.Is(err, access.ErrNoHolder):
		return http.StatusPreconditionFailed, signerreason.NotHolder
	case errors.Is(err, signer.ErrRefused), errors.Is(err, access.ErrAmbiguous):
		return http.StatusPreconditionFailed, signerreason.Code(signer.ReasonOf(err))
	}
	return http.StatusInternalServerError, signerreason.Unavailable
}
