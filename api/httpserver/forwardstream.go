package httpserver

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"net/http"
	"sync"
	"time"
)

// stallTimeout is how long a streamed body or answer may make no progress.
const stallTimeout = time.Minute

// forwardedBody is the body of a request that goes to the leader.
type forwardedBody struct {
	content io.Reader
	length  int64 // length is -1 if it is unknown.

	mu sync.Mutex
	// deadlines sets the deadlines of a body that is streamed. It is set to nil when the handler
	// returns, because the transport may go on reading after that.
	deadlines *http.ResponseController
}

// bodyToForward streams a large body, such as a backup. It reads a small one first, so that a slow
// sender occupies no connection to the leader.
func (c *Call) bodyToForward() (*forwardedBody, error) {
	in := c.Request()
	mayBeLarge := in.ContentLength < 0 || in.ContentLength > MaxBody
	if mayBeLarge && (c.operatesCluster() || c.route.largeBody) {
		return &forwardedBody{
			content:   in.Body,
			length:    in.ContentLength,
			deadlines: http.NewResponseController(c.Response()),
		}, nil
	}
	data, err := readAll(c.Response(), in, MaxBody)
	return &forwardedBody{content: bytes.NewReader(data), length: int64(len(data))}, err
}

// attachTo gives every request a body that cannot be read twice, even an empty one. That keeps Go's
// transport from retrying. Otherwise it would repeat a request after a broken connection whenever a
// header such as Idempotency-Key suggests that this is safe.
func (b *forwardedBody) attachTo(r *http.Request) {
	r.Body = io.NopCloser(b)
	r.GetBody = nil
	r.ContentLength = b.length
	if b.length == 0 {
		// With chunked encoding, the leader would see a body of unknown length.
		r.TransferEncoding = []string{"identity"}
	}
	if b.deadlines != nil {
		// This lets the leader refuse the request before the caller sends the body.
		r.Header.Set("Expect", "100-continue")
	}
}

// Read implements io.Reader.
func (b *forwardedBody) Read(p []byte) (int, error) {
	b.setDeadline(time.Now().Add(stallTimeout))
	n, err := b.content.Read(p)
	if errors.Is(err, io.EOF) {
		b.setDeadline(time.Time{})
	}
	return n, err
}

func (b *forwardedBody) setDeadline(t time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.deadlines != nil {
		_ = b.deadlines.SetReadDeadline(t)
	}
}

func (b *forwardedBody) detach() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deadlines = nil
}

// relay streams the leader's answer to the caller, and calls cancel if the transfer stalls. If the
// answer is cut short, relay aborts the caller's connection, because half a backup would otherwise
// look complete.
func (c *Call) relay(answer *http.Response, cancel func()) {
	answer.Header.Del("Connection")
	if c.Request().Method == http.MethodHead {
		answer.Header.Del("Content-Length")
	}
	w := c.echo.Response()
	maps.Copy(w.Header(), answer.Header)
	w.WriteHeader(answer.StatusCode)

	stalled := time.AfterFunc(stallTimeout, cancel)
	defer stalled.Stop()
	out := relayWriter{out: w, deadlines: http.NewResponseController(c.Response()), stalled: stalled}
	if _, err := io.Copy(out, answer.Body); err != nil {
		c.Log().Warn("forwarded response aborted", "error", err)
		panic(http.ErrAbortHandler)
	}
}

// relayWriter extends the time limits of both connections with each write.
type relayWriter struct {
	out       io.Writer
	deadlines *http.ResponseController
	stalled   *time.Timer
}

// Write implements io.Writer.
func (w relayWriter) Write(p []byte) (int, error) {
	w.stalled.Reset(stallTimeout)
	_ = w.deadlines.SetWriteDeadline(time.Now().Add(stallTimeout))
	return w.out.Write(p)
}
