package link

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// ErrVacant says that no connection to a member at the address could be established. For example, nothing listens there, the
// attempt timed out, or the listener has no member certificate for the address.
var ErrVacant = errors.New("no member there")

// Client returns an HTTP client for the peer protocol. idle is how long the client keeps an unused connection open. If idle
// is 0, it does not reuse connections.
func (k *Link) Client(idle time.Duration) *http.Client {
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
				conn, err := k.Dial(ctx, address)
				if err != nil {
					return nil, vacant{err}
				}
				return conn, nil
			},
			IdleConnTimeout: idle, DisableKeepAlives: idle == 0, DisableCompression: true,
		},
	}
}

type vacant struct{ error }

func (v vacant) Unwrap() []error { return []error{v.error, ErrVacant} }

// Post sends a request to a member and returns at most limit bytes of its answer. Any status but 200 is an error.
func Post(ctx context.Context, c *http.Client, address, path string, body []byte, limit int64) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, bytes.TrimSpace(answer))
	}
	return answer, err
}
