package outside

import "net/http"

// Transport adapts the transport of a library that builds its own requests to one service, such as an S3 client. The result
// names the proxy when a connection fails, and respects Retry-After like [Service.Call]. Without that header, the library's own
// backoff applies. The transport next must select its proxy from the environment; nil means [http.DefaultTransport].
func Transport(next http.RoundTripper) http.RoundTripper {
	if next == nil {
		next = http.DefaultTransport
	}
	return &transport{next: next, limit: newRateLimit(0)}
}

type transport struct {
	next  http.RoundTripper
	limit *rateLimit
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := t.limit.admit(r.Context()); err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	response, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, throughProxy(err, proxyOf(r.URL))
	}
	var refusal *Refusal
	if RetryAfter(response.Header) > 0 {
		refusal = &Refusal{Status: response.StatusCode, RateLimited: response.StatusCode == http.StatusTooManyRequests}
	}
	t.limit.record(refusal, response.Header)
	return response, nil
}
