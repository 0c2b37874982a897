package client

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	maxRetryAfter = time.Minute
	// If a redirect leads to a leader that is down, the client retries after quickPause instead of
	// the usual backoff, at most quickRounds times per call. The short pause is enough, because
	// followers notice within milliseconds that the leader's process has ended. They then keep
	// requests waiting until a new leader is elected.
	quickRounds = 3
	quickPause  = 2 * time.Millisecond
)

// ErrDialDenied can be wrapped by an error of [Config.Dial] to say that the caller has no
// permission to connect to a server. The client then does not try that server again during the
// call.
var ErrDialDenied = errors.New("permission denied")

// fatalError marks an error that ends a call: neither another server nor a retry helps.
type fatalError struct{ error }

func (f fatalError) Unwrap() error { return f.error }

// callState is the state of one call. A call runs in rounds, and each round tries the servers one
// after another.
type callState struct {
	call  call
	since time.Time
	// backoff yields the pauses between rounds, before jitter is applied.
	backoff backoff.ExponentialBackOff
	// retryAfter is the shortest Retry-After that a server sent in the current round of attempts,
	// or 0 if none did.
	retryAfter time.Duration
	// skipped contains the origins that are not asked again during this call.
	skipped map[string]bool
	// silent contains the origins that did not answer in time. They are asked last, and get the
	// full RequestTimeout.
	silent map[string]bool
	// uncertain means that an attempt may have succeeded although no answer confirmed it.
	uncertain bool
	// leaderDown means that a redirect in this round led to a server that refused or reset the
	// connection.
	leaderDown bool
	// quickRetries counts how often the client has tried all servers again after only quickPause,
	// instead of the usual backoff.
	quickRetries int
	last         error
	// beaconFailure is the last answer that reported the servers' beacon node as unavailable.
	beaconFailure error
	// failures are the errors of this round. Each one includes the origin of its server.
	failures []error
	// previousFailures are the failures of the previous round. They are needed if the timeout ends
	// a round before it has any failures.
	previousFailures []error
	// reasons has the last failure of each origin.
	reasons map[string]error
	// refusals has the error answers that may be specific to one server.
	refusals []refusal
}

// do sends a request to the servers in turn until one gives a final answer. The package comment
// explains why requests can be repeated. The reply is valid even if the error is not nil.
func (c *Client) do(ctx context.Context, q call) (reply, error) {
	if q.json != nil {
		var err error
		q.body, err = json.Marshal(q.json)
		if err != nil {
			return reply{}, fmt.Errorf("encode request: %w", err)
		}
	}
	ctx = ensureRequestID(ctx)
	if q.stream == nil && !q.retryForever {
		var cancel context.CancelFunc
		ctx, cancel = c.limitWait(ctx, q.work)
		defer cancel()
	}
	q.began = time.Now()
	s := &callState{call: q, since: c.config.Clock.Now(), skipped: map[string]bool{}, silent: map[string]bool{}}
	s.backoff = c.newBackoff(q)
	if q.avoid != nil {
		s.silent[origin(q.avoid)] = true
	}
	for {
		earlier := s.earlierRefusals()
		r, done, err := c.round(ctx, s)
		r.uncertain = s.uncertain
		if done {
			return r, s.asOutage(err)
		}
		if s.leaderDown && s.quickRetries < quickRounds && c.config.Clock.Sleep(ctx, quickPause) == nil {
			s.quickRetries++
			continue
		}
		if report := c.failureReporter(q); report != nil {
			report(errors.Join(append(earlier, s.failures...)...))
		}
		if err := c.backoff(ctx, s); err != nil {
			return r, err
		}
	}
}

func (c *Client) newBackoff(q call) backoff.ExponentialBackOff {
	longest := c.config.BackoffMax
	if q.maxPause > 0 {
		longest = max(min(longest, q.maxPause), c.config.BackoffMin)
	}
	return sleep.Backoff(c.config.BackoffMin, longest)
}

// asOutage marks a gateway's error that ends a call as an outage, unless it is marked already.
func (s *callState) asOutage(err error) error {
	if !s.call.isFromGateway(err) || errors.Is(err, ErrUnavailable) || errors.Is(err, ErrOutcomeUnknown) {
		return err
	}
	return s.withOutcome(fmt.Errorf("%w: %w", ErrUnavailable, err))
}

// doAs is [Client.do] for a call whose answer is a T.
func doAs[T any](ctx context.Context, c *Client, q call) (T, error) {
	r, err := c.do(ctx, q)
	if err != nil {
		var none T
		return none, err
	}
	return decode[T](r)
}

// earlierRefusals returns the refusals of the servers that are no longer asked. They are reported
// after each round, because they explain why the call keeps waiting for the other servers.
func (s *callState) earlierRefusals() (list []error) {
	for _, f := range s.refusals {
		list = append(list, fmt.Errorf("%s: %w", f.server, f.problem))
	}
	return list
}

// failureReporter returns the function that receives the reasons for retries; it may be nil.
func (c *Client) failureReporter(q call) func(error) {
	if q.onRetry != nil {
		return q.onRetry
	}
	return c.config.Trouble
}

// round tries each server once, until one gives a final answer. The result done is true if the call
// must end.
func (c *Client) round(ctx context.Context, s *callState) (r reply, done bool, err error) {
	s.previousFailures = s.failures
	s.retryAfter = 0
	s.failures = nil
	s.leaderDown = false
	servers := s.serversToAsk(c.candidates())
	for _, server := range servers {
		if s.skipped[origin(server)] {
			continue
		}
		q := s.call
		q.skipSilent = len(servers) > 1 && !q.once && q.stream == nil
		q.silent = s.silent
		var connected atomic.Bool
		traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
			GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
		})
		began := c.config.Clock.Now()
		r, err := c.attempt(traced, server, q)
		if err == nil {
			c.setLeader(r.from)
			c.recordServingCluster(s, r)
			return r, true, nil
		}
		brief := c.config.Clock.Now().Sub(began) < c.silentAfter
		if brief && endedByTimeout(ctx, err) && s.keepReason(origin(server), connected.Load()) {
			c.setLeader(nil)
			return r, true, s.timeoutError(ctx.Err())
		}
		if len(c.servers) == 1 && IsType(err, TypeNoLeader) {
			c.leaveConnection()
		}
		deferred := c.deferRefusal(s, server, r, err)
		lacksToken := errors.Is(err, ErrToken)
		if s.record(origin(server), r, err) && !deferred && !lacksToken {
			return r, true, s.last
		}
		if lacksToken || (s.uncertain && s.call.once) {
			return r, true, s.withOutcome(s.last)
		}
		c.setLeader(nil)
		if ctx.Err() != nil {
			return r, true, s.timeoutError(ctx.Err())
		}
		c.config.Logger.DebugContext(ctx, "try again",
			"method", s.call.method, "path", s.call.path, "reason", err.Error())
	}
	if f, isFinal := c.finalRefusal(s); isFinal {
		return f.reply, true, f.problem
	}
	if !c.allServersRefused(s) {
		return r, false, nil
	}
	lastGiven := origin(c.servers[len(c.servers)-1])
	return r, true, s.withOutcome(s.reasons[lastGiven])
}

// endedByTimeout reports whether an attempt failed only because the caller's deadline passed.
func endedByTimeout(ctx context.Context, err error) bool {
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return false
	}
	return errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))
}

// keepReason preserves a useful error when the caller's deadline ends an attempt that has only just
// started. That timeout says nothing about the server, so the call reports the server's previous
// failure instead. keepReason returns false if there is no previous failure, or if that failure no
// longer applies.
func (s *callState) keepReason(server string, connected bool) bool {
	reason := s.reasons[server]
	if reason == nil {
		return false
	}
	if connected {
		// The server is reachable now, so keep the previous failure only if it was an error
		// response and not a network error. Never keep it for a request that must not be repeated
		// (call.once), because the latest attempt may have taken effect.
		if _, answered := errors.AsType[*Problem](reason); !answered || s.call.once {
			return false
		}
		s.uncertain = s.uncertain || !s.call.isRead()
	}
	s.last = reason
	s.failures = slices.Concat(s.failures, s.previousFailures)
	return true
}

// serversToAsk returns the servers to ask in a round. Servers that did not answer in time come
// last. Servers that would fail every time are omitted.
func (s *callState) serversToAsk(servers []*url.URL) []*url.URL {
	var first, last []*url.URL
	for _, server := range servers {
		switch {
		case s.skipped[origin(server)]:
		case s.silent[origin(server)]:
			last = append(last, server)
		default:
			first = append(first, server)
		}
	}
	return append(first, last...)
}

// record records a failed attempt and reports whether its error is final.
func (s *callState) record(server string, r reply, err error) (final bool) {
	s.last = err
	s.leaderDown = s.leaderDown || r.leaderDown
	if s.reasons == nil {
		s.reasons = map[string]error{}
	}
	s.reasons[server] = err
	if _, ok := errors.AsType[*Problem](err); ok {
		err = fmt.Errorf("%s: %w", server, err)
	}
	s.failures = append(s.failures, err)
	if f, ok := errors.AsType[fatalError](err); ok {
		s.last = f.error
		return true
	}
	if p, ok := errors.AsType[*Problem](err); ok {
		if mayHaveActed(p) && !s.call.isRead() {
			s.uncertain = true
		}
		if !isTemporary(p.Status) && !s.call.retriesAfterGatewayError(p) {
			return true
		}
		if p.Type == TypeBeaconUnavailable {
			s.beaconFailure = p
		}
		if wait := retryAfter(r.header); wait > 0 && (s.retryAfter == 0 || wait < s.retryAfter) {
			s.retryAfter = wait
		}
	} else if !s.call.isRead() && !neverSent(err) {
		s.uncertain = true
	}
	triesAgain := s.call.retryGatewayErrors && isWrongPort(err)
	if isPermanentFailure(err) && !triesAgain {
		s.skipped[server] = true
	}
	return false
}

// backoff pauses before the next round. Its error ends the call.
func (c *Client) backoff(ctx context.Context, s *callState) error {
	pause := max(s.retryAfter, sleep.Jitter(s.backoff.NextBackOff()))
	limit := c.config.RetryFor
	if !s.call.retryForever && limit > 0 && c.config.Clock.Now().Add(pause).After(s.since.Add(limit)) {
		return s.timeoutError(nil)
	}
	deadline, hasDeadline := c.retryDeadline(ctx, s)
	tooLate := hasDeadline && c.config.Clock.Now().Add(pause).After(deadline)
	if tooLate && !s.call.retryForever {
		return s.timeoutError(context.DeadlineExceeded)
	}
	if err := c.config.Clock.Sleep(ctx, pause); err != nil {
		return s.timeoutError(err)
	}
	return nil
}

// timeoutError returns the error of a call that timed out or was canceled. The argument cause is
// the context's error, or nil if RetryFor has passed.
func (s *callState) timeoutError(cause error) error {
	what := ErrUnavailable
	why := s.failureToReport()
	if s.beaconFailure != nil {
		what = unavailableError("none of the servers' beacon nodes could answer")
		why = s.beaconFailure
	}
	// A no-leader answer is the most useful reason, because the other failures may just be failed
	// attempts to reach the former leader.
	for _, failure := range s.failures {
		if IsType(failure, TypeNoLeader) {
			what = unavailableError("no leader")
			why = failure
			break
		}
	}
	switch {
	case errors.Is(cause, context.Canceled):
		return s.withOutcome(cause)
	case cause != nil:
		return s.withOutcome(fmt.Errorf("%w in time: %w: %w", what, why, cause))
	default:
		return s.withOutcome(fmt.Errorf("%w: %w", what, why))
	}
}

// failureToReport chooses among the failures of a call. It prefers a server's answer to a failure
// to connect, which says little: behind a tunnel or a load balancer, all members that the client
// has discovered are unreachable.
func (s *callState) failureToReport() error {
	if i := slices.IndexFunc(s.failures, isAnswer); i >= 0 && !isAnswer(s.last) {
		return s.failures[i]
	}
	return s.last
}

// isAnswer reports whether a failure shows that the client has reached the server.
func isAnswer(err error) bool {
	_, isProblem := errors.AsType[*Problem](err)
	return isProblem || errors.Is(err, ErrLeaderUnreachable) || errors.Is(err, errLoop)
}

// unavailableError matches ErrUnavailable. It is used when servers do answer, but lack a leader or
// a beacon node.
type unavailableError string

func (e unavailableError) Error() string { return string(e) }

// Is implements the interface of [errors.Is].
func (unavailableError) Is(target error) bool { return target == ErrUnavailable }

func (s *callState) withOutcome(err error) error {
	switch {
	case !s.uncertain:
		return err
	case s.call.once:
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	default:
		return fmt.Errorf("%w; repeating the request is safe: %w", ErrOutcomeUnknown, err)
	}
}

// isTemporary reports whether a request that failed with this HTTP status is retried.
func isTemporary(status int) bool {
	switch status {
	case http.StatusServiceUnavailable, http.StatusBadGateway, http.StatusGatewayTimeout, http.StatusTooManyRequests:
		return true
	default:
		return false
	}
}

// mayHaveActed reports whether a request may have taken effect despite this answer. A gateway can
// answer 502, 504 or a status of its own even if the server received the request before it failed.
func mayHaveActed(p *Problem) bool {
	isServerError := p.Status >= http.StatusInternalServerError
	gatewayFailed := p.Type == typeBlank && isServerError && p.Status != http.StatusServiceUnavailable
	upstreamFailed := p.Status == http.StatusBadGateway || p.Status == http.StatusGatewayTimeout
	return p.Type == TypeOutcomeUnknown || gatewayFailed || upstreamFailed
}

// neverSent reports whether a request certainly reached no server that would process it.
func neverSent(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return true
	}
	mayBeProcessed := errors.Is(err, ErrAnswer) && !isWrongPort(err)
	failedBeforeProcessing := isPermanentFailure(err) && !mayBeProcessed
	return errors.Is(err, errLoop) || errors.Is(err, errNoConnection) || failedBeforeProcessing
}

// isPermanentFailure reports whether a server will fail every time: because of its certificate, its
// protocol, a wrong port, a missing permission to connect, or a redirect to an untrusted server.
func isPermanentFailure(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	op, ok := errors.AsType[*net.OpError](err)
	// The server sent a TLS alert, for example because it lacks TLS 1.2.
	alert := ok && op.Op == "remote error"
	_, noTLS := errors.AsType[tls.RecordHeaderError](err)
	if untrusted || alert || noTLS {
		return true
	}
	return errors.Is(err, ErrDialDenied) || errors.Is(err, ErrRedirect) || errors.Is(err, ErrAnswer)
}

// retryAfter returns the delay in the Retry-After header, up to maxRetryAfter. It returns 0 if the
// header is missing or invalid.
func retryAfter(header http.Header) time.Duration {
	return min(outside.RetryAfter(header), maxRetryAfter)
}

// limitWait applies Config.WaitTimeout to a context.
func (c *Client) limitWait(ctx context.Context, extra time.Duration) (context.Context, context.CancelFunc) {
	if c.config.WaitTimeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.config.WaitTimeout+extra)
}

// retryDeadline returns when a call must stop trying. The context of a streamed transfer does not
// include Config.WaitTimeout, because that timeout would end a transfer that is making progress.
func (c *Client) retryDeadline(ctx context.Context, s *callState) (_ time.Time, limited bool) {
	if s.call.stream != nil && c.config.WaitTimeout > 0 {
		return s.since.Add(c.config.WaitTimeout), true
	}
	return ctx.Deadline()
}

// withinWait shortens a time limit to Config.WaitTimeout.
func (c *Client) withinWait(limit time.Duration) time.Duration {
	wait := c.config.WaitTimeout
	if wait > 0 && limit > wait {
		return wait
	}
	return limit
}

// causeOfEnd returns the cause to report for a wait whose context has ended. If the servers had
// begun to fail, the cause is err, because their last "pending" answer is then out of date. The
// result always wraps the context's error.
func causeOfEnd(ctx context.Context, err error) error {
	_, refused := errors.AsType[*Problem](err)
	_, unreachable := errors.AsType[*net.OpError](err)
	serversFailed := refused || unreachable || errors.Is(err, errNoAnswer)
	if serversFailed && errors.Is(err, ctx.Err()) {
		return err
	}
	return ctx.Err()
}
