package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"
)

// stream transfers content that is too large for memory. Each attempt starts over.
type stream struct {
	// readAnswer consumes a response with status 2xx. If it returns an error, the request is
	// retried. To prevent the retry, wrap the error in a [fatalError].
	readAnswer func(header http.Header, body io.Reader) error
	// openBody opens the request body.
	openBody func() (content io.ReadCloser, size int64, err error)
	// stallLimit replaces RequestTimeout, unless it is zero.
	stallLimit time.Duration
}

// sendStream sends a request whose body or answer is streamed. RequestTimeout limits how long the
// transfer may stall, not its total time.
func (c *Client) sendStream(ctx context.Context, target *url.URL, q call) (reply, error) {
	watched, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := cmp.Or(q.stream.stallLimit, c.config.RequestTimeout)
	wait := q.wait
	if !q.retryForever {
		wait = c.withinWait(limit+wait) - c.withinWait(limit)
		limit = c.withinWait(limit)
	}
	w := &stallTimer{limit: limit, wait: wait, timer: time.AfterFunc(limit, func() { cancel(errNoAnswer) })}
	defer w.timer.Stop()
	request, err := c.request(watched, target, q)
	if err != nil {
		return reply{}, err
	}
	if q.stream.openBody != nil {
		content, size, err := q.stream.openBody()
		if err != nil {
			return reply{}, fatalError{err}
		}
		defer func() { _ = content.Close() }()
		request.Body = io.NopCloser(&stallDetectingReader{content, w})
		request.ContentLength = size
		request.GetBody = nil
		request.Header.Set("Content-Type", q.contentType)
		// This header lets a follower redirect the request before the body is sent.
		request.Header.Set("Expect", "100-continue")
	}
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return reply{}, streamError(ctx, watched, target, err)
	}
	defer func() { _ = response.Body.Close() }()
	w.timer.Stop()
	r := reply{status: response.StatusCode, header: response.Header}
	body := &answerReader{response.Body, w}
	if q.stream.readAnswer != nil && r.status >= 200 && r.status < 300 {
		if err := q.stream.readAnswer(r.header, body); err != nil {
			return r, streamError(ctx, watched, target, err)
		}
		return r, nil
	}
	r.body, err = io.ReadAll(io.LimitReader(body, maxAnswer))
	if err := checkPort(target, r.status, r.body); err != nil {
		return reply{}, err
	}
	if err != nil {
		return r, streamError(ctx, watched, target, err)
	}
	return r, nil
}

func streamError(caller, watched context.Context, target *url.URL, err error) error {
	if f, ok := errors.AsType[fatalError](err); ok {
		return f
	}
	ended, wasWorking := errors.AsType[*streamEndedError](err)
	if wasWorking {
		err = ended.error
	}
	if caller.Err() == nil && errors.Is(context.Cause(watched), errNoAnswer) {
		err = errNoAnswer
	}
	if wasWorking {
		return fatalError{&streamEndedError{error: err, lasted: ended.lasted, server: target}}
	}
	return withServer(target, err)
}

// stallTimer cancels a request whose transfer stalls for longer than limit. Once the whole body is
// sent, the timeout is limit + wait, so that the server has time to process the body.
type stallTimer struct {
	limit, wait time.Duration
	timer       *time.Timer
}

type stallDetectingReader struct {
	in         io.Reader
	stallTimer *stallTimer
}

// Read implements io.Reader.
func (r *stallDetectingReader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	if errors.Is(err, io.EOF) {
		r.stallTimer.timer.Reset(r.stallTimer.limit + r.stallTimer.wait)
	} else {
		r.stallTimer.timer.Reset(r.stallTimer.limit)
	}
	return n, err
}

// answerReader runs the timer only while it waits for the server, so that a slow consumer of the
// answer does not make the server seem silent.
type answerReader stallDetectingReader

// Read implements io.Reader.
func (r *answerReader) Read(p []byte) (int, error) {
	r.stallTimer.timer.Reset(r.stallTimer.limit)
	defer r.stallTimer.timer.Stop()
	return r.in.Read(p)
}
