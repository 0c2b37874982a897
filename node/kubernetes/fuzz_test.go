package kubernetes

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

type responses func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (a responses) RoundTrip(r *http.Request) (*http.Response, error) { return a(r) }

// FuzzReview: whatever is returned for a review, either the complete pod is known or the token is
// rejected, and errors do not contain the token.
func FuzzReview(f *testing.F) {
	good := `{"kind":"TokenReview","apiVersion":"authentication.k8s.io/v1","status":{"authenticated":true,` +
		`"audiences":["keysteward"],"user":{"username":"system:serviceaccount:ns:sa",` +
		`"extra":{"authentication.kubernetes.io/pod-name":["p"],"authentication.kubernetes.io/pod-uid":["u"]}}}}`
	for _, seed := range []string{
		"", "null", "{}", "[]", good, good[:len(good)/2],
		`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Forbidden","code":403}`,
	} {
		f.Add([]byte(seed), 201)
		f.Add([]byte(seed), 403)
	}
	f.Fuzz(func(t *testing.T, body []byte, status int) {
		if status < 200 || status > 599 || status == http.StatusTooManyRequests || status >= 500 {
			return // client-go retries them
		}
		r, err := NewReviewer(&rest.Config{
			Host: "http://kubernetes.example", QPS: -1,
			Transport: responses(func(r *http.Request) (*http.Response, error) {
				return &http.Response{
					StatusCode: status,
					Header:     http.Header{"Content-Type": {"application/json"}},
					Body:       io.NopCloser(bytes.NewReader(body)),
					Request:    r,
				}, nil
			}),
		}, audience, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		pod, err := r.Review(t.Context(), "eyJ.the-token.x")
		if err != nil {
			require.True(t, errors.Is(err, podtoken.ErrRefused) || errors.Is(err, podtoken.ErrUnavailable), err)
			require.NotContains(t, err.Error(), "the-token")
			return
		}
		require.NotEmpty(t, pod.Namespace)
		require.NotEmpty(t, pod.Name)
		require.NotEmpty(t, pod.UID)
	})
}
