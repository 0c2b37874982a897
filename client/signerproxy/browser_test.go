package signerproxy

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRequestsOfWebPagesAreRefused(t *testing.T) {
	t.Parallel()
	n := start(t, status(http.StatusOK, "0x01"))
	p := newProxy(t, "uid", "token", n.URL)
	// The proxy's own host in these requests is example.com.
	for _, origin := range []string{"https://page.example", "http://example.com", "null", ""} {
		for path, method := range map[string]string{
			signPath: http.MethodPost, LeavePath: http.MethodPost, publicKeysPath: http.MethodGet,
		} {
			answer := send(p, method, path, aBlock, "Origin: "+origin)
			require.Equal(t, http.StatusForbidden, answer.Code, "%s from %q", path, origin)
			require.Contains(t, answer.Body.String(), "Origin header")
		}
	}
	require.Zero(t, n.requests.Load())
	page := httptest.NewRecorder()
	p.Health().ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	require.Contains(t, page.Body.String(), `keysteward_proxy_requests_total{result="403"} 8`)
}

// The recordings have only the headers Accept and Content-Type. The last request has the headers
// of fetch in Node.js 20, some of which look like a browser's.
func TestRequestsOfValidatorClientsAreNotTakenForAWebPage(t *testing.T) {
	t.Parallel()
	p := newProxy(t, "uid", "token", start(t, status(http.StatusOK, "0x01")).URL)
	for _, e := range readExchanges(t, "signing-headers") {
		var headers []string
		for name, value := range e.Headers {
			headers = append(headers, name+": "+value)
		}
		require.Equal(t, http.StatusOK, send(p, e.Method, e.URL, aBlock, headers...).Code, headers)
	}
	require.Equal(t, http.StatusOK, send(p, http.MethodPost, signPath, aBlock,
		"Sec-Fetch-Mode: cors", "Accept-Language: *", "Accept: */*", "User-Agent: node").Code)
}
