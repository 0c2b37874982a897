//go:build integration

package kubernetes

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

func reviewerOf(t *testing.T, source string) *Reviewer {
	t.Helper()
	config, err := Config(source, nil)
	require.NoError(t, err)
	r, err := NewReviewer(config, audience, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	return r
}

// TestTokenReviewOnARealAPIServer uses a real API server and only the documented permissions.
func TestTokenReviewOnARealAPIServer(t *testing.T) {
	t.Parallel()
	k := kubetest.Start(t)
	r := reviewerOf(t, k.Kubeconfig)
	uid := k.CreatePod("staging", "web-0")
	good := k.PodToken("staging", "web-0", uid, audience)

	pod, err := r.Review(t.Context(), good)
	require.NoError(t, err)
	require.Equal(t,
		podtoken.Pod{Namespace: "staging", Name: "web-0", UID: uid, ServiceAccount: kubetest.ServiceAccount}, pod)
	expires, err := podtoken.CheckClaims(good, audience, time.Now())
	require.NoError(t, err, "what Kubernetes makes is what we look for")
	require.WithinDuration(t, time.Now().Add(10*time.Minute), expires, time.Minute)

	_, err = r.Review(t.Context(), "")
	require.ErrorIs(t, err, podtoken.ErrRefused, "a probe gets an answer")

	deleted := k.PodToken("staging", "web-1", k.CreatePod("staging", "web-1"), audience)
	k.DeletePod("staging", "web-1")
	k.CreatePod("staging", "web-1") // same name, another UID
	// (The API server caches a reviewed token for 10 s, so this one was not reviewed before.)

	for name, token := range map[string]string{
		"of a pod that was deleted": deleted,
		"for the API server":        k.PodToken("staging", "web-0", uid),
		"for another audience":      k.PodToken("staging", "web-0", uid, "vault"),
		// Kubernetes tolerates one minute.
		"expired": k.Sign(good, func(c map[string]any) {
			c["exp"] = time.Now().Add(-2 * time.Minute).Unix()
		}),
		"of another issuer":         k.Sign(good, func(c map[string]any) { c["iss"] = "https://elsewhere" }),
		"of a pod with another UID": k.Sign(good, func(c map[string]any) { podClaims(t, c)["uid"] = "other" }),
		"of another pod":            k.Sign(good, func(c map[string]any) { podClaims(t, c)["name"] = "web-1" }),
		"altered":                   good[:len(good)-8] + "AAAAAAAA",
		"of no pod":                 k.AccountToken("staging", audience),
		"nothing":                   "eyJ.eyJ.x",
	} {
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			// deletions take effect a moment later
			_, err := r.Review(t.Context(), token)
			require.ErrorIs(c, err, podtoken.ErrRefused, name)
			require.NotContains(c, err.Error(), strings.Split(token, ".")[1])
		}, 10*time.Second, 20*time.Millisecond)
	}

	// A service account needs no role to read the public keys.
	account := rest.AnonymousClientConfig(k.Admin)
	account.BearerToken = k.AccountToken("staging")
	keys, err := NewReviewer(account, audience, nil)
	require.NoError(t, err)
	cache := podtoken.NewCache(r, audience)
	ctx, stop := context.WithCancel(t.Context())
	var reloading sync.WaitGroup
	reloading.Go(func() { cache.FollowKeys(ctx, keys.PublicKeys, slog.New(slog.DiscardHandler)) })
	require.Eventually(t, func() bool {
		presumed, _ := cache.Presume(good)
		return presumed == pod
	}, time.Minute, 20*time.Millisecond, "the signature gives the same pod as the review")
	stop()
	reloading.Wait()

	k.Stop()
	_, err = r.Review(t.Context(), good)
	require.ErrorIs(t, err, podtoken.ErrUnavailable)
	k.Restart()
	_, err = r.Review(t.Context(), good)
	require.NoError(t, err, "back again")
}

func podClaims(t *testing.T, claims map[string]any) map[string]any {
	t.Helper()
	ours, isMap := claims["kubernetes.io"].(map[string]any)
	require.True(t, isMap)
	pod, isMap := ours["pod"].(map[string]any)
	require.True(t, isMap)
	return pod
}
