// Package outside calls services that are not part of the cluster, such as execution clients and
// beacon nodes. For every call:
//
//   - The credentials in the URL and in a file of headers are sent only to the service that they
//     were given for. A request with credentials follows no redirect to another server; see
//     [SameServer].
//   - An error has the service's own reason, and names the proxy if there was one. It never
//     contains a credential, even if the service repeats it.
//   - After a service has reported a rate limit, it gets no request until a pause has passed.
//
// The package never repeats a request, because only the caller knows whether that is safe.
// Libraries that build their own requests use [Transport].
package outside

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

// Services provides one [Service] per URL, so that all callers in a process respect the same rate
// limit. A nil *Services is valid: it has no headers and shares nothing.
type Services struct {
	// Headers may be nil.
	Headers *Headers
	// FirstPause is the length of the pause after the first rate limit that has no Retry-After. 0
	// means one second.
	FirstPause time.Duration

	byURL sync.Map
}

// At returns the service at a URL, without connecting. Its errors are those of [ParseURL].
func (all *Services) At(address string) (*Service, error) {
	if all == nil {
		all = &Services{}
	}
	u, err := ParseURL(address)
	if err != nil {
		return nil, err
	}
	stored, _ := all.byURL.LoadOrStore(address, &Service{
		Name:    origin(u),
		Host:    u.Host,
		url:     u,
		headers: all.Headers,
		limit:   newRateLimit(all.FirstPause),
		proxy:   proxyOf(u),
	})
	s, _ := stored.(*Service)
	return s, nil
}

// Service is an HTTP service that takes and returns JSON. It is safe for concurrent use.
type Service struct {
	// Name has the scheme and the host. Messages use only Name and Host, because the rest of the
	// URL can hold credentials.
	Name, Host string

	url     *url.URL
	proxy   *url.URL // proxy is nil for direct connections.
	headers *Headers
	limit   *rateLimit
}

// Request is a request to a [Service].
type Request struct {
	Method string
	// Path is appended to the path of the service's URL. It can have a query, which is added to the
	// URL's query.
	Path string
	Body []byte
	// Accept is the value of that header. If it is empty, the request asks for JSON.
	Accept string
}

// Answer is a response with status 200.
type Answer struct {
	Body        io.Reader
	ContentType string
	// Secrets are the credentials of the request. They must be removed from any text that is taken
	// from Body.
	Secrets Secrets
}

// Call sends a request, and passes a response with status 200 to read. Any other response becomes a
// [*Refusal]. The function read can return a *Refusal too, for a service that reports rate limits
// with status 200.
//
// During the pause after a rate limit, Call sends nothing, and returns the refusal that began the
// pause. If the pause is brief, Call waits for its end instead.
func (s *Service) Call(ctx context.Context, client *http.Client, q Request, read func(Answer) error) error {
	if err := s.limit.allow(ctx); err != nil {
		return err
	}
	header := s.headers.forURL(s.url)
	secrets := secretsOf(header, s.url, s.proxy)
	response, err := s.send(ctx, *client, q, header)
	if err != nil {
		return throughProxy(secrets.Hide(err), s.proxy)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode == http.StatusOK {
		answer := Answer{Body: response.Body, ContentType: response.Header.Get("Content-Type"), Secrets: secrets}
		err = secrets.Hide(read(answer))
	} else {
		// A read error is ignored, because the status is the error to report.
		body, _ := io.ReadAll(io.LimitReader(response.Body, maxRefusal))
		err = s.refusal(response.StatusCode, body, secrets)
	}
	refusal, _ := errors.AsType[*Refusal](err)
	s.limit.record(refusal, response.Header)
	return err
}

// Explain removes the credentials from the error of a request that a library has sent to the
// service, and names the proxy.
func (s *Service) Explain(err error) error {
	return throughProxy(secretsOf(nil, s.url, s.proxy).Hide(err), s.proxy)
}

func (s *Service) send(ctx context.Context, client http.Client, q Request, header http.Header) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, q.Method, s.urlOf(q.Path), bytes.NewReader(q.Body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", cmp.Or(q.Accept, "application/json"))
	if q.Body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	maps.Copy(request.Header, header)
	if host := header.Get("Host"); host != "" {
		request.Host = host
	}
	if len(header) > 0 || s.urlMayHaveCredential() {
		client.Transport = SameServer(client.Transport)
	}
	return client.Do(request)
}

func (s *Service) urlMayHaveCredential() bool {
	return s.url.User != nil || s.url.RawQuery != "" || strings.Trim(s.url.Path, "/") != ""
}

func (s *Service) urlOf(pathAndQuery string) string {
	if pathAndQuery == "" {
		return s.url.String()
	}
	path, query, _ := strings.Cut(pathAndQuery, "?")
	u := s.url.JoinPath(path)
	u.RawQuery = strings.Trim(u.RawQuery+"&"+query, "&")
	return u.String()
}

// Transport adapts the transport of a library that builds its own requests to one service, such as
// an S3 client. The result names the proxy when a connection fails, and respects Retry-After like
// [Service.Call]. Without that header, the library's own backoff applies. The transport next must
// select its proxy from the environment; nil means [http.DefaultTransport].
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
	if err := t.limit.allow(r.Context()); err != nil {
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

// proxyOf returns the proxy that the environment selects for a URL, or nil.
func proxyOf(u *url.URL) *url.URL {
	// The transport reports an invalid setting.
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: u})
	return proxy
}

func proxyNote(proxy *url.URL) string {
	if proxy == nil {
		return ""
	}
	return fmt.Sprintf(" (through the proxy %s of HTTP_PROXY or HTTPS_PROXY; NO_PROXY exempts a host)", proxy.Host)
}

// throughProxy adds the proxy's name to an error, unless proxy is nil.
func throughProxy(err error, proxy *url.URL) error {
	if proxy == nil {
		return err
	}
	return fmt.Errorf("%w%s", err, proxyNote(proxy))
}
