package emco

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/textfile"
)

const (
	maxAnswer      = 32 << 20
	requestTimeout = time.Minute
)

// Source is an installation of EMCO. The import sends only GET requests to it.
type Source struct {
	// Orchestrator, CLM and DCM are the URLs of EMCO's services for projects, clusters and logical
	// clouds, as returned by [ParseURL].
	Orchestrator, CLM, DCM string
	Token                  client.Token
	// Authorities are the trusted CAs. If it is nil, the system's CAs are used.
	Authorities *x509.CertPool
}

// ParseURL returns the URL of a service with the suffix /v2. The text may already have that suffix.
func ParseURL(text string) (string, error) {
	u, err := url.Parse(text)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" || u.User != nil || strings.ContainsAny(text, "?#") {
		return "", errors.New("expected a URL such as http://emco.example.com:30415, without user or query")
	}
	return strings.TrimSuffix(strings.TrimRight(text, "/"), "/v2") + "/v2", nil
}

func (s Source) httpClient() *http.Client {
	return &http.Client{
		Timeout: requestTimeout,
		Transport: &http.Transport{
			Proxy:           http.ProxyFromEnvironment,
			TLSClientConfig: &tls.Config{RootCAs: s.Authorities, MinVersion: tls.VersionTLS12},
		},
		// Do not follow redirects. EMCO itself sends none, so a redirect would only lead to a login
		// page.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// statusError reports an HTTP status other than 200 from EMCO. It omits the response body, which
// could quote a kubeconfig.
type statusError struct {
	url  string
	code int
}

func (e *statusError) Error() string {
	return fmt.Sprintf("EMCO answered GET %s with %d %s", e.url, e.code, http.StatusText(e.code))
}

// StatusOf returns the HTTP status of the EMCO answer that caused an error, or 0 if the error has
// another cause.
func StatusOf(err error) int {
	if e, is := errors.AsType[*statusError](err); is {
		return e.code
	}
	return 0
}

func (im *importer) get(ctx context.Context, address, accept string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("read from EMCO: %w", err)
	}
	r.Header.Set("Accept", accept)
	if im.from.Token != "" {
		r.Header.Set("Authorization", "Bearer "+string(im.from.Token))
	}
	answer, err := im.http.Do(r)
	if err != nil {
		return nil, fmt.Errorf("read from EMCO: %w", err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return nil, &statusError{address, answer.StatusCode}
	}
	data, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read %s from EMCO: %w", address, err)
	case len(data) > maxAnswer:
		return nil, fmt.Errorf("read %s from EMCO: the answer is larger than %d bytes", address, maxAnswer)
	}
	return data, nil
}

func read[T any](ctx context.Context, im *importer, address string) (value T, err error) {
	data, err := im.get(ctx, address, "application/json")
	if err != nil {
		return value, err
	}
	if err := json.Unmarshal(data, &value); err != nil {
		return value, fmt.Errorf("%s is not EMCO's API: %w", address, textfile.JSONError(err, data))
	}
	return value, nil
}

// listObjects reads a list from EMCO and yields its objects. It stops early if the import fails.
func listObjects[T any](ctx context.Context, im *importer, address string) iter.Seq[T] {
	return func(yield func(T) bool) {
		if im.err != nil {
			return
		}
		list, err := read[[]T](ctx, im, address)
		if StatusOf(err) == http.StatusBadRequest && strings.HasSuffix(address, "/cluster-references") {
			// DCM answers 400 if a cloud has no cluster references.
			return
		}
		im.err = err
		for _, object := range list {
			if im.err != nil || !yield(object) {
				return
			}
		}
	}
}
