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
)

const (
	// maxAnswer bounds an answer in bytes: a page of 10,000 keys, or the secrets of 1,000,
	// have a few megabytes.
	maxAnswer = 16 << 20
	// maxList bounds an answer without pages: 100,000 assignments have 10 MB.
	maxList = 256 << 20

	mediaJSON = "application/json"
)

// call is a request that any server may answer.
type call struct {
	method  string
	path    string // with escaped segments
	query   url.Values
	json    any // the body, if it is to be encoded
	body    []byte
	wait    time.Duration         // for which the server may hold the request
	limit   int64                 // of the answer in bytes; maxAnswer if zero
	patient bool                  // retries until the context ends, whatever RetryFor says
	trouble func(error)           // replaces Config.Trouble
	accepts func(status int) bool // besides 2xx; may be nil
	// contentType is that of the body, accept that of the answer: JSON if empty.
	contentType, accept string
	idempotencyKey      string
	once                bool            // not repeated if an attempt may have succeeded
	stream              *stream         // for bodies and answers too large for memory
	skipSilent          bool            // canceled if the server does not answer for silentAfter
	silent              map[string]bool // see callState
}

type reply struct {
	status    int
	header    http.Header
	body      []byte
	from      *url.URL // base URL of the server that answered
	uncertain bool     // an earlier attempt may have succeeded
	// leaderGone comes with an error: the server to which another one redirected has refused the connection.
	leaderGone bool
}

// errNoAnswer replaces the error of RequestTimeout, so that it is not mistaken for the end
// of the caller's context.
var errNoAnswer = errors.New("no answer in time")

// send sends a request to a trusted server and reads the answer.
func (c *Client) send(ctx context.Context, target *url.URL, q call) (reply, error) {
	if q.stream != nil {
		return c.sendStream(ctx, target, q)
	}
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
	if err != nil {
		return reply{}, sendError(ctx, limited, target, err)
	}
	if int64(len(body)) > limit {
		return reply{}, fmt.Errorf("%w: more than %d bytes from %s", ErrAnswer, limit, origin(target))
	}
	return reply{status: response.StatusCode, header: response.Header, body: body}, nil
}

func (c *Client) request(ctx context.Context, target *url.URL, q call) (*http.Request, error) {
	token, err := c.token()
	if err != nil {
		return nil, fatal{err}
	}
	request, err := http.NewRequestWithContext(ctx, q.method, target.String(), bytes.NewReader(q.body))
	if err != nil {
		return nil, fatal{fmt.Errorf("make request: %w", err)}
	}
	request.Header.Set("Accept", cmp.Or(q.accept, mediaJSON)+", application/problem+json")
	request.Header.Set("User-Agent", c.config.UserAgent)
	trace(ctx, request.Header)
	if q.body != nil {
		request.Header.Set("Content-Type", cmp.Or(q.contentType, mediaJSON))
	}
	if q.idempotencyKey != "" {
		request.Header.Set("Idempotency-Key", q.idempotencyKey)
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+string(token))
	}
	return request, nil
}

// sendError adds the server, and distinguishes RequestTimeout from the caller's deadline.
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

// dialError does not repeat the address of the server, unless it is that of a name.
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

// decode ignores unknown fields: servers may be newer.
func decode[T any](r reply) (T, error) {
	var value T
	if err := json.Unmarshal(r.body, &value); err != nil {
		return value, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	return value, nil
}
