package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

const (
	// maxAnswer bounds an answer in bytes. A page of 10,000 keys, or the secrets of 1,000 keys,
	// take a few megabytes.
	maxAnswer = 16 << 20
	// maxList is the maximum size in bytes of an answer with an unpaginated list. A list of 100,000
	// assignments takes 10 MB.
	maxList = 256 << 20

	mediaJSON = "application/json"
)

// call is a request that any server may answer.
type call struct {
	method string
	// The segments of path are already escaped.
	path  string
	query url.Values
	// If json is not nil, Client.do encodes it into body.
	json any
	body []byte
	// wait is how long the server may keep the request open before it answers.
	wait time.Duration
	// limit bounds the answer in bytes. Zero means maxAnswer.
	limit int64
	// retryForever makes the call retry until the context ends, regardless of Config.RetryFor.
	retryForever bool
	// retryGatewayErrors makes a call with a time limit retry after any error that does not come
	// from the API, even that of a wrong port. A lease must use all of its time, because only some
	// of the backends of a load balancer may be wrong.
	retryGatewayErrors bool
	// onRetry receives the reasons why this call is delayed. If it is nil, Config.Trouble receives
	// them.
	onRetry func(error)
	// accepts reports whether a status other than 2xx counts as success. It may be nil.
	accepts func(status int) bool
	// contentType is the media type of the body, and accept is the media type of the answer. Both
	// default to JSON.
	contentType, accept string
	idempotencyKey      string
	// once means that the request is not repeated after an attempt that may have succeeded.
	once bool
	// stream is set if the body or the answer is too large for memory.
	stream *stream
	// forward asks a follower to fetch the leader's answer instead of redirecting.
	forward bool
	// skipSilent cancels the request if the server does not answer within silentAfter.
	skipSilent bool
	// silent contains the origins that did not answer in time during this call. The map is shared
	// with callState.silent.
	silent map[string]bool
	// avoid is a server that only this call asks last. It may be nil.
	avoid *url.URL
	// began is when the call began, by the system's clock. It is zero outside Client.do.
	began time.Time
	// maxPause lowers Config.BackoffMax for this call, unless it is zero.
	maxPause time.Duration
	// work is how long the server may be busy with the request. It is added to Config.WaitTimeout.
	work time.Duration
	// endsConnection keeps later requests off this request's connection. Behind a load balancer,
	// only a new connection can reach another node.
	endsConnection bool
	// token is set for one request, by Client.withToken.
	token Token
}

// isRead reports whether the request changes nothing, so that its outcome is never unknown.
func (q call) isRead() bool {
	isQuery := q.path == pathKeys+"/lookup" || q.path == pathPQPlans
	return q.method == http.MethodGet || q.method == http.MethodHead || isQuery
}

// reply is a server's HTTP response, with what happened on the way to it.
type reply struct {
	status int
	header http.Header
	body   []byte
	// token is the token that the request had.
	token Token
	// from is the base URL of the server that answered.
	from *url.URL
	// uncertain means that an earlier attempt may have succeeded.
	uncertain bool
	// leaderDown means that a redirect led to a server that refused or reset the connection.
	leaderDown bool
	// redirectFailed means that a redirect could not be followed, or that its target did not
	// answer.
	redirectFailed bool
}

// errNoAnswer is the error of a request that exceeded RequestTimeout. It replaces the deadline
// error, which would be mistaken for the end of the caller's context.
var errNoAnswer = errors.New("no answer in time")

// send sends a request to a trusted server and reads the answer.
func (c *Client) send(ctx context.Context, target *url.URL, q call) (reply, error) {
	q, err := c.withToken(ctx, q)
	if err != nil {
		return reply{}, err
	}
	send := c.sendBuffered
	if q.stream != nil {
		send = c.sendStream
	}
	sent := time.Now()
	wasInTime := ctx.Err() == nil
	r, err := send(ctx, target, q)
	r.token = q.token
	switch {
	case err == nil:
		c.recordAnswer(target)
	case wasInTime && wasSilent(ctx, q, sent, err):
		c.recordSilence(target, sent)
	}
	return r, err
}

// sendBuffered sends a request whose body and answer fit into memory.
func (c *Client) sendBuffered(ctx context.Context, target *url.URL, q call) (reply, error) {
	limited, cancel := context.WithTimeoutCause(ctx, c.config.RequestTimeout+q.wait, errNoAnswer)
	defer cancel()
	request, err := c.request(limited, target, q)
	if err != nil {
		return reply{}, err
	}
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return reply{}, sendError(ctx, limited, target, err)
	}
	defer func() { _ = response.Body.Close() }()
	limit := q.limit
	if limit == 0 {
		limit = maxAnswer
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, limit+1))
	if err := checkPort(target, response.StatusCode, body); err != nil {
		return reply{}, err
	}
	if err != nil {
		return reply{}, sendError(ctx, limited, target, err)
	}
	if int64(len(body)) > limit {
		return reply{}, fmt.Errorf("%w: more than %d bytes from %s", ErrAnswer, limit, origin(target))
	}
	return reply{status: response.StatusCode, header: response.Header, body: body}, nil
}

func (c *Client) request(ctx context.Context, target *url.URL, q call) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, q.method, target.String(), bytes.NewReader(q.body))
	if err != nil {
		return nil, fatalError{fmt.Errorf("create request: %w", err)}
	}
	isLeaving := origin(target) == origin(c.servers[0]) && c.endsNextConnection.Swap(false)
	request.Close = isLeaving || q.endsConnection
	request.Header.Set("Accept", cmp.Or(q.accept, mediaJSON)+", application/problem+json")
	request.Header.Set("User-Agent", c.config.UserAgent)
	setTraceHeaders(ctx, request.Header)
	if q.body != nil {
		request.Header.Set("Content-Type", cmp.Or(q.contentType, mediaJSON))
	}
	if q.idempotencyKey != "" {
		request.Header.Set("Idempotency-Key", q.idempotencyKey)
	}
	if q.forward {
		request.Header.Set(wire.ForwardHeader, "true")
	}
	if q.token != "" {
		request.Header.Set("Authorization", "Bearer "+string(q.token))
	}
	return request, nil
}

// leaveConnection makes later requests use a new connection, which a load balancer can give to
// another node. A connection that other calls keep busy ends with the next request.
func (c *Client) leaveConnection() {
	c.transport.CloseIdleConnections()
	c.endsNextConnection.Store(true)
}

// sendError adds the server's origin to an error. It returns errNoAnswer if RequestTimeout, not the
// caller's deadline, ended the request.
func sendError(caller, limited context.Context, target *url.URL, err error) error {
	if caller.Err() == nil && errors.Is(context.Cause(limited), errNoAnswer) {
		err = errNoAnswer
	}
	return withServer(target, err)
}

func withServer(target *url.URL, err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		err = dialError{op, target.Host}
	}
	return fmt.Errorf("%s: %w", origin(target), err)
}

// dialError shortens the text of a failed dial. The text includes the dialed IP address only if the
// server's URL does not already show it, for example if the URL has a DNS name.
type dialError struct {
	*net.OpError

	host string
}

func (d dialError) Error() string {
	why := strings.TrimPrefix(d.Err.Error(), "connect: ")
	if d.Addr != nil && d.Addr.String() != d.host {
		return d.Addr.String() + ": " + why
	}
	return why
}

func (d dialError) Unwrap() error { return d.OpError }

// decode decodes a JSON answer. It ignores unknown fields, because servers may be newer than the
// client.
func decode[T any](r reply) (T, error) {
	var value T
	if err := json.Unmarshal(r.body, &value); err != nil {
		return value, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	return value, nil
}
