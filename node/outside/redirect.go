package outside

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
)

// RedirectError means that a request with a credential was redirected to another server, and was
// not sent there.
type RedirectError struct {
	// To has only the scheme and the host, because the rest can repeat a credential.
	To string
}

// Error implements error.
func (e *RedirectError) Error() string {
	return "the server redirects to " + e.To + ", and credentials are not sent to another server: " +
		"correct the address, or the gateway in front of it"
}

// SameServer returns a transport that follows a redirect only on the same server. Any other
// redirect fails with a [*RedirectError]. Every HTTP client that has a credential and follows
// redirects needs it. If next is nil, [http.DefaultTransport] is used.
//
// The policy of [http.Client] is not enough. It removes a few headers, but sends the body again,
// and knows nothing of what a transport adds, such as client-go's token or a client certificate.
func SameServer(next http.RoundTripper) http.RoundTripper {
	if next == nil {
		next = http.DefaultTransport
	}
	return sameServer{next}
}

type sameServer struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t sameServer) RoundTrip(r *http.Request) (*http.Response, error) {
	redirect := r.Response
	if redirect == nil || (redirect.Request != nil && staysAtServer(redirect.Request.URL, r.URL)) {
		return t.next.RoundTrip(r)
	}
	if r.Body != nil {
		_ = r.Body.Close()
	}
	return nil, &RedirectError{To: origin(r.URL)}
}

// WrappedRoundTripper lets client-go unwrap the transport, as it does to close idle connections.
func (t sameServer) WrappedRoundTripper() http.RoundTripper { return t.next }

var defaultPorts = map[string]string{"http": "80", "https": "443"}

func portOf(u *url.URL) string { return cmp.Or(u.Port(), defaultPorts[u.Scheme]) }

// staysAtServer reports whether a redirect keeps the host, scheme and port. The only change that it
// allows is the usual upgrade from http on port 80 to https on port 443.
func staysAtServer(from, to *url.URL) bool {
	same := from.Scheme == to.Scheme && portOf(from) == portOf(to)
	upgrade := from.Scheme == "http" && portOf(from) == "80" && to.Scheme == "https" && portOf(to) == "443"
	return strings.EqualFold(from.Hostname(), to.Hostname()) && (same || upgrade)
}
