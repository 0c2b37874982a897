package outside

import (
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// direct is a transport that calls a handler without a network. If it is nil, it fails as a proxy
// does that refuses a tunnel.
type direct http.HandlerFunc

func (d direct) RoundTrip(r *http.Request) (*http.Response, error) {
	if d == nil {
		return nil, errors.New(http.StatusText(http.StatusForbidden))
	}
	recorder := httptest.NewRecorder()
	d(recorder, r)
	response := recorder.Result()
	response.Request = r
	return response, nil
}

func call(t *testing.T, s *Service, handler direct) error {
	t.Helper()
	q := Request{Method: http.MethodGet, Path: "/eth/v1/duties?slot=1"}
	return s.Call(t.Context(), &http.Client{Transport: handler}, q, func(Answer) error { return nil })
}

func serviceAt(t *testing.T, address string) *Service {
	t.Helper()
	headers, err := OpenHeaders("--headers", fileWith(t, "X-Key: Bearer header-QQQQ-0815"), []string{address}, nil)
	require.NoError(t, err)
	s, err := (&Services{Headers: headers}).At(address)
	require.NoError(t, err)
	s.proxy = nil
	return s
}

const withCredentials = "http://userQQQQ:p%23QQQQ@node.example/v3/path-QQQQ%2F4711/?key=query-QQQQ%2B42&QQQQbare=="

func TestCredentialsGoOnlyToTheirService(t *testing.T) {
	t.Parallel()
	var requests []*http.Request
	err := call(t, serviceAt(t, withCredentials), func(w http.ResponseWriter, r *http.Request) {
		requests = append(requests, r)
		//nolint:gosec // under test
		http.Redirect(w, r, "http://other.example"+r.URL.RequestURI(), http.StatusTemporaryRedirect)
	})
	require.ErrorContains(t, err, "redirects to http://other.example,")
	require.NotContains(t, err.Error(), "QQQQ")
	require.Len(t, requests, 1)
	require.Equal(t, "/v3/path-QQQQ%2F4711/eth/v1/duties?key=query-QQQQ%2B42&QQQQbare==&slot=1",
		requests[0].URL.RequestURI())
	_, password, _ := requests[0].BasicAuth()
	require.Equal(t, "p#QQQQ", password)
	require.Equal(t, "Bearer header-QQQQ-0815", requests[0].Header.Get("X-Key"))
}

func TestRepeatedCredentialsAreRemoved(t *testing.T) {
	t.Parallel()
	for name, spell := range map[string]func(string) string{
		"plain":      strings.Clone,
		"lower case": strings.ToLower,
		"escaped":    url.QueryEscape,
		"shortened":  strings.NewReplacer("4711", "…", "0815", "…").Replace,
		"at the cut": func(text string) string { return strings.Repeat(".", maxQuote-22) + text },
		"HTML":       func(text string) string { return "<pre>" + html.EscapeString(text) + "</pre>" },
		"JSON": func(text string) string {
			document, err := json.Marshal(map[string]string{"path": text})
			require.NoError(t, err)
			return strings.ReplaceAll(string(document), "/", `\/`)
		},
	} {
		err := call(t, serviceAt(t, withCredentials), func(w http.ResponseWriter, r *http.Request) {
			user, password, _ := r.BasicAuth()
			text := fmt.Sprintln("unknown", r.URL.RequestURI(), r.URL.Path, r.URL.Query()["key"],
				r.Header, user, password)
			http.Error(w, spell(text), http.StatusNotFound)
		})
		require.ErrorContains(t, err, "unknown", name)
		require.NotContains(t, strings.ToLower(err.Error()), "qq", name)
		require.NotContains(t, err.Error(), "dXNlc", "%s: the start of the user in base64", name)
	}
}

func TestRefusalHasTheReasonAndTheProxy(t *testing.T) {
	t.Parallel()
	s := serviceAt(t, "http://node.example")
	s.proxy = &url.URL{Host: "proxy.example:3128", User: url.UserPassword("me", "QQQQ")}
	for _, body := range []string{
		"not\r\nallowed\x1b", `{"message":"not allowed"}`,
		`[{"error":{"message":"not allowed"}}]`, `{"errors":["not allowed"]}`,
		"<html><style>p {}</style><p>not&nbsp;allowed</html>",
	} {
		err := call(t, s, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, http.StatusForbidden) })
		require.ErrorContains(t, err, `HTTP status 403 Forbidden: "not allowed" (through the proxy proxy.example:3128 `)
	}
	require.ErrorContains(t, call(t, s, nil), "Forbidden (through the proxy proxy.example:3128 ")
}

func TestRateLimitHoldsBackAllCallers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status     int
		retryAfter string
		seconds    []int // when requests arrive
	}{
		{429, "60", []int{0, 60, 120}},
		{503, "30", []int{0, 30, 60}},
		{429, "Tue, 01 Dec 2026 00:00:20 GMT", []int{0, 20, 40}},
		{429, "99999999999999999999", []int{0, 600}},
		{429, "soon", []int{0, 1, 3, 7, 15, 31, 63, 123}},
		{503, "", []int{0, 1, 2, 3}},
	} {
		timetest.Run(t, func(t *testing.T) {
			var services Services
			var seconds []int
			start := time.Now()
			for len(seconds) < len(c.seconds) {
				s, err := services.At("http://node.example")
				require.NoError(t, err)
				require.Error(t, call(t, s, func(w http.ResponseWriter, _ *http.Request) {
					seconds = append(seconds, int(time.Since(start).Seconds()))
					w.Header().Set("Date", "Tue, 01 Dec 2026 00:00:00 GMT")
					w.Header().Set("Retry-After", c.retryAfter)
					w.WriteHeader(c.status)
				}))
				require.NoError(t, sleep.For(t.Context(), time.Second))
			}
			require.Equal(t, c.seconds, seconds, c.retryAfter)
		})
	}
}

func TestTransportRespectsRetryAfter(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		client := http.Client{Transport: Transport(direct(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "60")
			http.Error(w, "SlowDown", http.StatusServiceUnavailable)
		}))}
		get := func() string {
			response, err := client.Get("http://bucket.example")
			if err != nil {
				return err.Error()
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return string(body)
		}
		require.Contains(t, get(), "SlowDown")
		require.Contains(t, get(), "requests pause for 1m0s")
		require.NoError(t, sleep.For(t.Context(), time.Minute))
		require.Contains(t, get(), "SlowDown")
	})
}

func TestServiceURLsAndLoopbackAreRecognized(t *testing.T) {
	t.Parallel()
	for _, address := range []string{
		"host:8545", "ws://host", "http://u:a#b@host", "http://u:12#b@host", "http://u:a/b@host",
	} {
		_, err := ParseURL(address)
		require.Equal(t, ErrURL, err, address)
	}
	for address, want := range map[string]bool{
		"LocalHost":         true,
		"localhost:1":       true,
		"127.0.0.2":         true,
		"::1":               true,
		"[::1]:1":           true,
		"::ffff:127.0.0.1":  true,
		"":                  false,
		":1":                false,
		"0.0.0.0:1":         false,
		"localhost.example": false,
		"127.0.0.1.example": false,
	} {
		require.Equal(t, want, IsLoopback(address), address)
	}
}
