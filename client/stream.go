package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"
)

// stream transfers content that is too large for memory. Each attempt starts over.
type stream struct {
	// take reads an answer of status 2xx. The call is repeated after an error, unless it
	// wraps fatal.
	take func(header http.Header, body io.Reader) error
	// give opens the request body.
	give func() (content io.ReadCloser, size int64, err error)
}

// sendStream is send for a stream. Its time limit is for a stalled transfer.
func (c *Client) sendStream(ctx context.Context, target *url.URL, q call) (reply, error) {
	watched, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w := &watch{limit: c.config.RequestTimeout, wait: q.wait, timer: time.AfterFunc(c.config.RequestTimeout, func() { cancel(errNoAnswer) })}
	defer w.timer.Stop()
	request, err := c.request(watched, target, q)
	if err != nil {
		return reply{}, err
	}
	if q.stream.give != nil {
		content, size, err := q.stream.give()
		if err != nil {
			return reply{}, fatal{err}
		}
		defer func() { _ = content.Close() }()
		request.Body = io.NopCloser(&watchedReader{content, w})
		request.ContentLength = size
		request.GetBody = nil
		request.Header.Set("Content-Type", q.contentType)
		request.Header.Set("Expect", "100-continue") // a follower redirects before the body is sent
	}
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return reply{}, streamError(ctx, watched, target, err)
	}
	defer func() { _ = response.Body.Close() }()
	r := reply{status: response.StatusCode, header: response.Header}
	body := &watchedReader{response.Body, w}
	if q.stream.take != nil && r.status >= 200 && r.status < 300 {
		if err := q.stream.take(r.header, body); err != nil {
			return r, streamError(ctx, watched, target, err)
		}
		return r, nil
	}
	r.body, err = io.ReadAll(io.LimitReader(body, maxAnswer))
	if err != nil {
		return r, streamError(ctx, watched, target, err)
	}
	return r, nil
}

func streamError(caller, watched context.Context, target *url.URL, err error) error {
	if f, ok := errors.AsType[fatal](err); ok {
		return f
	}
	if caller.Err() == nil && errors.Is(context.Cause(watched), errNoAnswer) {
		err = errNoAnswer
	}
	return withServer(target, err)
}

// watch cancels a request if no data moves for limit, or for limit and wait once the body
// is sent.
type watch struct {
	limit, wait time.Duration
	timer       *time.Timer
}

type watchedReader struct {
	in    io.Reader
	watch *watch
}

// Read implements io.Reader.
func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	if errors.Is(err, io.EOF) {
		r.watch.timer.Reset(r.watch.limit + r.watch.wait)
	} else {
		r.watch.timer.Reset(r.watch.limit)
	}
	return n, err
}
