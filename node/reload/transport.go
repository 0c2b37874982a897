package reload

import (
	"log/slog"
	"net/http"
)

// Transport is an HTTP transport that closes its idle connections on request.
type Transport interface {
	http.RoundTripper
	// CloseIdleConnections closes the connections that no request is using.
	CloseIdleConnections()
}

// NewTransport returns a transport that is built again when its CA or credential files change; see
// [Watch]. After a change, requests use new connections, because an open connection would keep
// using the old certificate even after it has expired. Requests in flight continue.
func NewTransport(what string, log *slog.Logger, build func(*Files) (Transport, error)) (Transport, error) {
	var last Transport
	value, err := Watch(what, log, func(files *Files) (Transport, error) {
		next, err := build(files)
		if err != nil {
			return nil, err
		}
		if last != nil {
			last.CloseIdleConnections()
		}
		last = next
		return next, nil
	})
	if err != nil {
		return nil, err
	}
	return reloadingTransport{value}, nil
}

type reloadingTransport struct{ value *Value[Transport] }

// RoundTrip implements http.RoundTripper.
func (t reloadingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.value.Current().RoundTrip(r)
}

// CloseIdleConnections implements Transport.
func (t reloadingTransport) CloseIdleConnections() { t.value.Current().CloseIdleConnections() }
