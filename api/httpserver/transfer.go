package httpserver

import (
	"io"
	"net/http"
	"time"
)

// WithLargeBody makes a follower stream the body to the leader, also for a caller with limits. The
// handler reads [Call.BodyStream], and limits its length.
func (r Route) WithLargeBody() Route {
	r.largeBody = true
	return r
}

// BodyStream returns the body for a transfer that may take any time, as long as it makes progress.
func (c *Call) BodyStream() io.Reader {
	return deadlineReader{in: c.Request().Body, deadlines: http.NewResponseController(c.Response())}
}

// AnswerStream does the same for the writer that [Stream] provides.
func (c *Call) AnswerStream(w io.Writer) io.Writer {
	return deadlineWriter{out: w, deadlines: http.NewResponseController(c.Response())}
}

// deadlineReader extends the deadlines with each read.
type deadlineReader struct {
	in        io.Reader
	deadlines *http.ResponseController
}

// Read implements io.Reader.
func (r deadlineReader) Read(b []byte) (int, error) {
	_ = r.deadlines.SetReadDeadline(time.Now().Add(stallTimeout))
	// HTTP/2 resets a stream at its write deadline, even if nothing is being written.
	_ = r.deadlines.SetWriteDeadline(time.Now().Add(writeTimeout))
	return r.in.Read(b)
}

// deadlineWriter extends the write deadline with each write.
type deadlineWriter struct {
	out       io.Writer
	deadlines *http.ResponseController
}

// Write implements io.Writer.
func (w deadlineWriter) Write(b []byte) (int, error) {
	_ = w.deadlines.SetWriteDeadline(time.Now().Add(stallTimeout))
	return w.out.Write(b)
}
