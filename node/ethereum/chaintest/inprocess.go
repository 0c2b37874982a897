package chaintest

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// ServeInProcess returns a URL for which [http.DefaultTransport] calls the handler directly. Tests
// in virtual time need this: that transport shares its connections with all other tests, and a
// synctest bubble must not share channels with code outside it.
func ServeInProcess(t testing.TB, handler http.Handler) (url string) {
	t.Helper()
	// Hold the port, so that no real server gets this address.
	port, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	address := port.Addr().String()
	inProcess().handlers.Store(address, handler)
	t.Cleanup(func() {
		inProcess().handlers.Delete(address)
		require.NoError(t, port.Close())
	})
	return "http://" + address
}

var inProcess = sync.OnceValue(func() *directTransport {
	direct := new(directTransport)
	standard, _ := http.DefaultTransport.(*http.Transport)
	standard.RegisterProtocol("http", direct)
	return direct
})

type directTransport struct {
	handlers sync.Map // The keys are addresses.
}

// RoundTrip implements http.RoundTripper.
func (d *directTransport) RoundTrip(r *http.Request) (response *http.Response, err error) {
	found, _ := d.handlers.Load(r.URL.Host)
	handler, ok := found.(http.Handler)
	if !ok {
		return nil, http.ErrSkipAltProtocol
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	defer func() {
		switch reason := recover(); reason {
		case nil:
		case http.ErrAbortHandler:
			err = io.EOF
		default:
			panic(reason)
		}
	}()
	recorder := httptest.NewRecorder()
	handler.ServeHTTP(recorder, r)
	return recorder.Result(), nil
}
