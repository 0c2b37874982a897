package outside

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRedirectToPort443MustUpgradeToTLS(t *testing.T) {
	t.Parallel()
	for from, to := range map[string]string{
		"https://a.example:80/key": "https://a.example/key",
		"http://a.example/key":     "http://a.example:443/key",
	} {
		requests := 0
		err := call(t, serviceAt(t, from), redirectOnce(to, &requests))
		require.ErrorContains(t, err, "redirects to", from)
		require.Equal(t, 1, requests, from)
	}
}

func TestRedirectFromAnUnknownServerIsNotFollowed(t *testing.T) {
	t.Parallel()
	request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "https://a.example", nil)
	request.Response = new(http.Response) // A transport need not name the request that it answers.
	next := direct(func(http.ResponseWriter, *http.Request) { t.Error("the request was sent") })
	_, err := SameServer(next).RoundTrip(request) //nolint:bodyclose // there is no response
	require.ErrorAs(t, err, new(*RedirectError))
}
