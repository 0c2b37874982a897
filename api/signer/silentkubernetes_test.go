package signer

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/kubernetes"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

func newTokenKey(t *testing.T) jose.JSONWebKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return jose.JSONWebKey{Key: key, KeyID: "k"}
}

// signedToken returns a new token of pod ns/p.
func signedToken(t *testing.T, key jose.JSONWebKey, audience string, lasts time.Duration) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	require.NoError(t, err)
	signed, err := signer.Sign(fmt.Appendf(nil, `{"aud":[%q],"exp":%d,"kubernetes.io":{"namespace":"ns",`+
		`"pod":{"name":"p","uid":"1"},"serviceaccount":{"name":"s"}}}`, audience, time.Now().Add(lasts).Unix()))
	require.NoError(t, err)
	token, err := signed.CompactSerialize()
	require.NoError(t, err)
	return token
}

// useKubernetes makes the harness verify pod tokens with an API server that publishes key, and
// answers reviews with review.
func (h *harness) useKubernetes(key jose.JSONWebKey, review http.HandlerFunc) *podtoken.Cache {
	h.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("POST /", review)
	mux.HandleFunc("GET /openid/v1/jwks", func(w http.ResponseWriter, _ *http.Request) {
		assert.NoError(h, json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}}))
	})
	api := httptest.NewServer(mux)
	h.Cleanup(api.Close)
	log := slog.New(slog.DiscardHandler)
	reviewer, err := kubernetes.NewReviewer(&rest.Config{Host: api.URL, QPS: -1}, "keysteward", log)
	require.NoError(h, err)
	cache := podtoken.NewCache(reviewer, "keysteward")
	var following sync.WaitGroup
	following.Go(func() { cache.FollowKeys(h.Context(), reviewer.PublicKeys, log) })
	h.Cleanup(following.Wait)
	probe := signedToken(h.T, key, "keysteward", time.Hour)
	require.Eventually(h, func() bool { _, ok := cache.Presume(probe); return ok }, time.Minute, time.Millisecond)
	pods, err := access.ParsePodRules([]string{"ns/s"}, 10)
	require.NoError(h, err)
	h.gate, err = access.NewGate(access.Config{PodTokens: cache, Pods: pods}, h.state.View, prometheus.NewRegistry())
	require.NoError(h, err)
	h.server.cfg.Holders = h.gate.Holders()
	return cache
}

func TestPodTokenIsVerifiedWhileKubernetesHangs(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	key := newTokenKey(t)
	var hangs atomic.Bool
	cache := h.useKubernetes(key, func(w http.ResponseWriter, r *http.Request) {
		if hangs.Load() {
			<-t.Context().Done()
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"apiVersion":"authentication.k8s.io/v1","kind":"TokenReview","status":{}}`)
	})
	ofDeletedPod := signedToken(t, key, "keysteward", time.Hour)
	_, err := cache.Review(t.Context(), ofDeletedPod)
	require.ErrorIs(t, err, podtoken.ErrRefused)
	hangs.Store(true)

	rotated := signedToken(t, key, "keysteward", time.Hour)
	w := h.do(http.MethodPost, signPath, syncMessage, bearer(rotated))
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	_, known := cache.Recall(rotated)
	require.True(t, known, "later requests do not wait")

	for name, token := range map[string]string{
		"rejected before":      ofDeletedPod,
		"of another key":       signedToken(t, newTokenKey(t), "keysteward", time.Hour),
		"for another audience": signedToken(t, key, "vault", time.Hour),
		"just expired":         signedToken(t, key, "keysteward", -time.Second),
	} {
		_, presumed := cache.Presume(token)
		require.False(t, presumed, name)
	}

	gone, disconnect := context.WithCancel(t.Context())
	disconnect()
	unreviewed := signedToken(t, key, "keysteward", time.Hour)
	h.do(http.MethodPost, signPath, syncMessage, bearer(unreviewed), func(r *http.Request) {
		*r = *r.WithContext(gone)
	})
	_, known = cache.Recall(unreviewed)
	require.False(t, known, "a caller cannot skip the review by disconnecting")
}
