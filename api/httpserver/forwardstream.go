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

// stallTimeout is how long a forwarded body or answer may make no progress.
const stallTimeout = time.Minute

// forwardedBody is the body of a request that goes to the leader.
type forwardedBody struct {
	content io.Reader
	length  int64 // length is -1 if it is unknown.

	mu sync.Mutex
	// caller sets the deadlines of a body that is streamed. It is nil once the handler has
	// returned, after which the transport may still read.
	caller *http.ResponseController
}

// bodyToForward streams a large body, such as a backup. It reads a small one first, so that a slow
// sender occupies no connection to the leader.
func (c *Call) bodyToForward() (*forwardedBody, error) {
	in := c.Request()
	mayBeLarge := in.ContentLength < 0 || in.ContentLength > MaxBody
	if mayBeLarge && c.operatesCluster() {
		return &forwardedBody{
			content: in.Body,
			length:  in.ContentLength,
			caller:  http.NewResponseController(c.Response()),
		}, nil
	}
	data, err := readAll(c.Response(), in)
	return &forwardedBody{content: bytes.NewReader(data), length: int64(len(data))}, err
}

// attachTo gives every request a body that cannot be read twice, even an empty one. If a connection
// breaks, Go's transport repeats a request without such a body whenever its headers suggest that
// this is safe, as Idempotency-Key does.
func (b *forwardedBody) attachTo(r *http.Request) {
	r.Body = io.NopCloser(b)
	r.GetBody = nil
	r.ContentLength = b.length
	if b.length == 0 {
		// In chunks, the leader would see a body of unknown length.
		r.TransferEncoding = []string{"identity"}
	}
	if b.caller != nil {
		// The leader can refuse before the caller sends the body.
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
	if b.caller != nil {
		_ = b.caller.SetReadDeadline(t)
	}
}

func (b *forwardedBody) detach() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.caller = nil
}

// relay streams the leader's answer to the caller, and calls cancel if it stalls. If the answer
// breaks off, so does the caller's connection: otherwise half a backup would look complete.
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
	out := relayWriter{out: w, caller: http.NewResponseController(c.Response()), stalled: stalled}
	if _, err := io.Copy(out, answer.Body); err != nil {
		c.Log().Warn("forwarded response aborted", "error", err)
		panic(http.ErrAbortHandler)
	}
}

// relayWriter extends the time limits of both connections with each write.
type relayWriter struct {
	out     io.Writer
	caller  *http.ResponseController
	stalled *time.Timer
}

// Write implements io.Writer.
func (w relayWriter) Write(p []byte) (int, error) {
	w.stalled.Reset(stallTimeout)
	_ = w.caller.SetWriteDeadline(time.Now().Add(stallTimeout))
	return w.out.Write(p)
}
