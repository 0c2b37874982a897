package chain

import (
	"errors"
	"io"
	"net/http"
)

// maxResponse is the size limit of a response in bytes, enough for about 20,000 DepositEvents. If a response exceeds it, the
// deposit index requests fewer blocks.
const maxResponse = 32 << 20

var errResponseTooLong = errors.New("response too long")

// boundedTransport limits the size of response bodies, which are read into memory.
type boundedTransport struct {
	next  http.RoundTripper
	limit int64
}

// RoundTrip implements http.RoundTripper.
func (t boundedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	if err == nil {
		response.Body = &boundedBody{ReadCloser: response.Body, left: t.limit}
	}
	return response, err
}

type boundedBody struct {
	io.ReadCloser

	left int64
}

// Read implements io.Reader.
func (b *boundedBody) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, errResponseTooLong
	}
	n, err := b.ReadCloser.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	return n, err
}
